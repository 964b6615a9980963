package echoguard_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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

// export writes more than the middlewares buffer, and flushes it through Gzip.
func export(c echoContext) error {
	defer flush(c)
	return ways["a large body"](c)
}

func (replica) giveUp(echoContext) { panic(http.ErrAbortHandler) }

func TestACutResponseBreaksOffOverHTTP10(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for _, order := range []string{
			manualOrder, manualOrder + " lock", manualOrder + " idempotent", manualOrder + " idempotent lock",
			"recovery gzip lock", "track recovery gzip", "dump track wrapped lock",
		} {
			faults := map[string]fault{"shutdown": replica.shutDown, "ErrAbortHandler": replica.giveUp}
			if strings.Contains(order, "lock") {
				faults["lost lock"] = replica.loseLock
			}
			t.Run(order, func(t *testing.T) {
				assert.False(t, failsOverHTTP10(t, serve(t, v.build(cutAfter(t, order, export, replica.noFault)), false)))
				for name, cut := range faults {
					assert.True(t, failsOverHTTP10(t, serve(t, v.build(cutAfter(t, order, export, cut)), false)), name)
				}
			})
		}
	})
}

func TestALoggerOutsideTrackSeesAResponseThatIsReset(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for order, cut := range map[string]fault{
			manualOrder: replica.shutDown, manualOrder + " lock": replica.loseLock, "track idempotent lock": replica.loseLock,
		} {
			logged := make(chan error, 1)
			logger := custom(func(_ echoContext, next func() error) (err error) {
				defer func() { logged <- err }() // It is nil after a panic.
				return next()
			})
			service := cutAfter(t, order, export, cut)
			service.use = append([]layer{logger}, service.use...)

			assert.True(t, failsOverHTTP10(t, serve(t, v.build(service), false)), order)
			assert.ErrorIs(t, <-logged, http.ErrAbortHandler, order)
		}
	})
}
