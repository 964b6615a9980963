package echoguard_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/echoguard"
	"github.com/holdfast-go/holdfast/middleware/echoguard/echo4guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

var (
	errDeclined = errors.New("card declined")
	errNoOrder  = fmt.Errorf("%w", errDeclined) // It is answered like errDeclined, unless it is translated.
	user        = httpguard.Header("User")
)

func newLocks(t testing.TB, opts ...guard.Option) *guard.Guard {
	locks, err := guard.New(memstore.New(), opts...)
	require.NoError(t, err)
	return locks
}

// answerAlways is an HTTPErrorHandler that does not check whether the response is committed.
func answerAlways(c echoContext, err error) {
	c.JSON(http.StatusPaymentRequired, map[string]string{"error": err.Error()})
}

// manualOrder is the order of middlewares that the manual advises.
const manualOrder = "gzip track recovery"

// chain returns the middlewares that order names, from the outside in.
func chain(locks *guard.Guard, order string) (layers []layer) {
	for name := range strings.FieldsSeq(order) {
		layers = append(layers, layerCalled(locks, name))
	}
	return layers
}

func layerCalled(locks *guard.Guard, name string) layer {
	switch name {
	case "track":
		return layer{echo4guard.Track(locks), echoguard.Track(locks)}
	case "idempotent":
		return idempotentLayer(locks, user)
	case "lock":
		return lockLayer(locks, user)
	case "skip":
		return idempotentLayer(locks, func(*http.Request) ([]string, error) { return nil, httpguard.ErrSkip })
	case "translate":
		return custom(translate)
	case "swallow":
		return custom(func(_ echoContext, next func() error) error { next(); return nil })
	case "session":
		return custom(saveSession)
	case "stamp":
		return custom(func(c echoContext, next func() error) error { defer c.wrap(stamped)(); return next() })
	case "stamp-for-good":
		return custom(func(c echoContext, next func() error) error { c.wrap(stamped); return next() })
	}
	if l, known := layersOfEcho[name]; known {
		return l
	}
	panic("no middleware is called " + name)
}

func translate(c echoContext, next func() error) error {
	if err := next(); !errors.Is(err, errNoOrder) {
		return err
	}
	return c.httpError(http.StatusNotFound)
}

// saveSession sets a cookie just before the response is written.
func saveSession(c echoContext, next func() error) error {
	c.response().before(func() {
		c.SetCookie(&http.Cookie{Name: "session", Value: http.StatusText(*c.response().status)})
	})
	return next()
}

// stamp is a wrapper that adds a header to the response that passes through it.
type stamp struct{ http.ResponseWriter }

func stamped(w http.ResponseWriter) http.ResponseWriter { return stamp{w} }

func (w stamp) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w stamp) WriteHeader(status int) {
	if status >= http.StatusBadRequest {
		w.Header().Set("Stamp", "failed")
	}
	w.ResponseWriter.WriteHeader(status)
}

func stamping(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { next.ServeHTTP(stamp{w}, r) })
}

type userKey struct{}

// contextOf describes the context of r.
func contextOf(r *http.Request) string {
	return fmt.Sprint(r.Context().Value(userKey{}), r.Context().Err())
}

// route returns a router with one route, which has the middlewares of order.
func (v version) route(locks *guard.Guard, order string, h handler) http.Handler {
	return v.build(app{onRoute: chain(locks, order), handler: h})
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
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.EnableHTTP2 = http2
	if http2 {
		server.StartTLS()
	} else {
		server.Start()
	}
	t.Cleanup(server.Close)
	return server
}

// brokenOff is the status that postTo returns for a response that the client could not read to its end.
const brokenOff = 0

// postTo sends order42. Go's client asks for gzip and decodes it.
func postTo(t *testing.T, server *httptest.Server) (status int, body string) {
	response, err := server.Client().Do(order42(t.Context(), server.URL))
	if err != nil {
		return brokenOff, ""
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return brokenOff, ""
	}
	return response.StatusCode, string(text)
}

func statusOf(t *testing.T, server *httptest.Server) int {
	status, _ := postTo(t, server)
	return status
}
