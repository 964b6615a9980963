package ginguard_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// failsOverHTTP10 sends order42 as nginx does by default. It does not decode the body, since a proxy does not either.
func failsOverHTTP10(t *testing.T, server *httptest.Server) bool {
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", server.Listener.Addr().String())
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	_, err = io.WriteString(conn, "POST /orders/42 HTTP/1.0\r\nUser: ann\r\nIdempotency-Key: k\r\nAccept-Encoding: gzip\r\n\r\n")
	require.NoError(t, err)

	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err == nil {
		defer response.Body.Close()
		_, err = io.Copy(io.Discard, response.Body)
	}
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
	return err != nil || response.StatusCode != http.StatusOK
}

func giveUp(context.Context, *memstore.Store, *guard.Guard) { panic(http.ErrAbortHandler) }

func TestACutResponseBreaksOffOverHTTP10AndIsLogged(t *testing.T) {
	for _, order := range []string{
		manualOrder, manualOrder + " lock", manualOrder + " idempotent", manualOrder + " idempotent lock",
		"recovery gzip lock", "recovery gzip track", "track recovery hiding lock",
	} {
		faults := map[string]fault{"shutdown": shutDown, "ErrAbortHandler": giveUp}
		if strings.Contains(order, "lock") {
			faults["lost lock"] = loseLock
		}
		t.Run(order+"/no fault", func(t *testing.T) {
			failed, logged := exportOverHTTP10(t, order, noFault)
			assert.False(t, failed)
			assert.Empty(t, logged)
		})
		for name, cut := range faults {
			t.Run(order+"/"+name, func(t *testing.T) {
				failed, logged := exportOverHTTP10(t, order, cut)
				assert.True(t, failed)
				assert.Equal(t, []string{http.ErrAbortHandler.Error()}, logged)
			})
		}
	}
}

// exportOverHTTP10 also returns the errors that a logger outside has seen.
func exportOverHTTP10(t *testing.T, order string, cut fault) (failed bool, logged []string) {
	store, lines := memstore.New(), make(chan []string, 1)
	locks, err := guard.New(store)
	require.NoError(t, err)
	router := gin.New()
	router.Use(func(c *gin.Context) {
		line := []string{"a panic has passed the logger"}
		defer func() { lines <- line }()
		c.Next()
		line = c.Errors.Errors()
	})
	router.Use(chain(locks, order)...)
	router.POST("/orders/:id", func(c *gin.Context) {
		_, _ = c.Writer.WriteString(large)
		c.Writer.Flush()
		cut(c.Request.Context(), store, locks)
	})
	failed = failsOverHTTP10(t, serve(t, router, false))
	return failed, <-lines
}

// Stream takes the channel of CloseNotify, which must not pass for a client that has left.
func TestAStreamThatLosesItsLockBreaksOffOverHTTP10(t *testing.T) {
	stream := func(c *gin.Context) {
		c.Stream(func(io.Writer) bool {
			c.SSEvent("paid", 1)
			return false
		})
	}
	assert.True(t, failsOverHTTP10(t, serve(t, cutAfter(t, manualOrder+" lock", stream, loseLock), false)))
}

func TestAMiddlewareOutsideTrackCanFlushAfterAReset(t *testing.T) {
	router, panicked := gin.New(), make(chan any, 1)
	router.Use(func(c *gin.Context) {
		defer func() { panicked <- recover() }()
		c.Next()
		c.Writer.Flush()
	})
	router.POST("/orders/:id", append(chain(newLocks(t), manualOrder+" lock"), ways["Flush"], ways["ErrAbortHandler"])...)
	assert.True(t, failsOverHTTP10(t, serve(t, router, false)))
	assert.Nil(t, <-panicked)
}

func TestAResetRemovesTheUploadOfARequestThatAMiddlewareHasReplaced(t *testing.T) {
	uploads := t.TempDir()
	t.Setenv("TMPDIR", uploads)
	upload := func(c *gin.Context) {
		c.Request = c.Request.WithContext(c.Request.Context()) // A middleware that sets a deadline does this.
		c.Request.Header.Set("Content-Type", "multipart/form-data; boundary=b")
		c.Request.Body = io.NopCloser(strings.NewReader("--b\r\nContent-Disposition: form-data; name=f; filename=a\r\n\r\n42\r\n--b--\r\n"))
		assert.NoError(t, c.Request.ParseMultipartForm(0))
	}
	for _, order := range []string{manualOrder, manualOrder + " lock"} {
		router, ended := gin.New(), make(chan struct{})
		router.Use(func(c *gin.Context) {
			defer close(ended)
			c.Next()
		})
		router.POST("/orders/:id", append(chain(newLocks(t), order), upload, ways["Flush"], ways["ErrAbortHandler"])...)
		assert.True(t, failsOverHTTP10(t, serve(t, router, false)), order)
		<-ended
		files, err := os.ReadDir(uploads)
		require.NoError(t, err)
		assert.Empty(t, files, order)
	}
}

// The race detector fails this test if the search for uploads writes to the handler's request.
func TestAGoroutineCanReadTheRequestOfAHandlerThatHasReturned(t *testing.T) {
	path := make(chan string)
	post(t.Context(), route(newLocks(t), "track idempotent lock", func(c *gin.Context) {
		copied := c.Copy()
		go func() { path <- copied.Request.Clone(t.Context()).URL.Path }()
	}))
	assert.Equal(t, "/orders/42", <-path)
}
