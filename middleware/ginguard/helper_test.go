package ginguard_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/gin-contrib/gzip"
	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/ginguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func TestMain(m *testing.M) {
	gin.SetMode(gin.ReleaseMode)
	gin.DefaultErrorWriter = io.Discard
	os.Exit(m.Run())
}

var (
	errDeclined = errors.New("card declined")
	user        = httpguard.Header("User")
)

func newLocks(t testing.TB, opts ...guard.Option) *guard.Guard {
	locks, err := guard.New(memstore.New(), opts...)
	require.NoError(t, err)
	return locks
}

// answerErrors is a central error middleware that leaves a response alone once it has begun.
func answerErrors(c *gin.Context) {
	c.Next()
	if !c.Writer.Written() {
		writeLastError(c)
	}
}

// answerErrorsAlways is the simpler kind, which gin's documentation shows.
func answerErrorsAlways(c *gin.Context) {
	c.Next()
	writeLastError(c)
}

func writeLastError(c *gin.Context) {
	if failure := c.Errors.Last(); failure != nil {
		c.JSON(http.StatusPaymentRequired, gin.H{"error": failure.Error()})
	}
}

// manualOrder is the order of middlewares that the manual advises.
const manualOrder = "track gzip recovery errors"

// chain returns the middlewares that order names, from the outside in.
func chain(locks *guard.Guard, order string) gin.HandlersChain {
	var handlers gin.HandlersChain
	for name := range strings.FieldsSeq(order) {
		handlers = append(handlers, middleware(locks, name))
	}
	return handlers
}

func middleware(locks *guard.Guard, name string) gin.HandlerFunc {
	switch name {
	case "track":
		return ginguard.Track(locks)
	case "idempotent":
		return ginguard.Idempotent(locks, user, time.Hour)
	case "lock":
		return ginguard.New(locks, user)
	case "skip":
		return ginguard.New(locks, func(*http.Request) ([]string, error) { return nil, httpguard.ErrSkip })
	case "gzip":
		return gzip.Gzip(gzip.BestSpeed)
	case "gzip-large":
		return gzip.Gzip(gzip.BestSpeed, gzip.WithMinLength(1024))
	case "counter":
		return func(c *gin.Context) { c.Writer = &counter{ResponseWriter: c.Writer} }
	case "hiding":
		return func(c *gin.Context) { c.Writer = hiding{c.Writer} }
	case "recovery":
		return gin.Recovery()
	case "errors":
		return answerErrors
	case "errors-always":
		return answerErrorsAlways
	case "error-logger":
		return gin.ErrorLogger()
	}
	panic("no middleware is called " + name)
}

// counter is a wrapper whose size begins at 0, like that of gin-contrib/timeout. It stays in the gin.Context.
type counter struct{ gin.ResponseWriter }

func (w *counter) Size() int { return max(w.ResponseWriter.Size(), 0) }

// hiding is a wrapper that hides the connection, because its field is not exported.
type (
	hiding = struct{ hidden }
	hidden = gin.ResponseWriter
)

// route returns a router with one route, which has the middlewares of order and then the handlers.
func route(locks *guard.Guard, order string, handlers ...gin.HandlerFunc) *gin.Engine {
	router := gin.New()
	router.POST("/orders/:id", append(chain(locks, order), handlers...)...)
	return router
}

// order42 is always the same request, with the same user and Idempotency-Key.
func order42(ctx context.Context, base string) *http.Request {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, base+"/orders/42", http.NoBody)
	if err != nil {
		panic(err)
	}
	r.Header = http.Header{"User": {"ann"}, "Idempotency-Key": {"k"}}
	return r
}

func post(ctx context.Context, h http.Handler) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, order42(ctx, ""))
	return w
}

var protocols = map[string]bool{"HTTP/1.1": false, "HTTP/2": true}

func serve(t *testing.T, h http.Handler, http2 bool) *httptest.Server {
	server := httptest.NewUnstartedServer(h)
	server.EnableHTTP2 = http2
	if http2 {
		server.StartTLS()
	} else {
		server.Start()
	}
	t.Cleanup(server.Close)
	return server
}

// brokenOff is what statusOf returns for a response that the client could not read to its end.
const brokenOff = 0

// statusOf sends order42. Go's client asks for gzip and decodes it.
func statusOf(t *testing.T, server *httptest.Server) int {
	response, err := server.Client().Do(order42(t.Context(), server.URL))
	if err != nil {
		return brokenOff
	}
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return brokenOff
	}
	return response.StatusCode
}
