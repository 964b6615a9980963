package fiberlock_test

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gofiber/fiber/v2"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/fiberlock"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// shop has the class "order" on a store of its own.
type shop struct {
	store  *memstore.Store
	orders *guard.Guard
}

func newShop(t *testing.T) shop {
	store := memstore.New()
	locks, err := guard.New(store, guard.Label("secret"))
	require.NoError(t, err)
	return shop{store, locks.Class("order")}
}

// hold takes the lock of an order until the test ends.
func (s shop) hold(t *testing.T, id string) {
	held, err := guard.Acquire(t.Context(), s.orders.Name(id))
	require.NoError(t, err)
	t.Cleanup(func() { _ = held.Release() })
}

func (s shop) lock(opts ...httpguard.Option) fiber.Handler {
	return fiberlock.New(s.orders, httpguard.Int("id"), opts...)
}

func route(handlers ...fiber.Handler) *fiber.App {
	app := fiber.New()
	app.Post("/orders/:id", handlers...)
	return app
}

type response struct {
	status int
	header http.Header
	body   string
}

// code is that of a problem, or empty.
func (r response) code() string {
	var problem struct {
		Code string `json:"code"`
	}
	_ = json.Unmarshal([]byte(r.body), &problem)
	return problem.Code
}

// post runs a request without a server, which would keep a synctest bubble from ending. header has names and values.
func post(t *testing.T, app *fiber.App, target string, header ...string) response {
	var request fasthttp.Request
	request.Header.SetMethod(http.MethodPost)
	request.SetRequestURI(target)
	request.SetBodyString("the body")
	for i := 0; i < len(header); i += 2 {
		request.Header.Add(header[i], header[i+1])
	}
	var exchange fasthttp.RequestCtx
	exchange.Init(&request, nil, nil)
	app.Handler()(&exchange)

	answer := response{status: exchange.Response.StatusCode(), header: http.Header{}, body: string(exchange.Response.Body())}
	for name, value := range exchange.Response.Header.All() {
		answer.header.Add(string(name), string(value))
	}
	require.NotContains(t, answer.header, "Handlers-Own")
	return answer
}

// postToNetHTTP is post for a route of net/http.
func postToNetHTTP(t *testing.T, handler http.Handler, target string) response {
	mux, w := http.NewServeMux(), httptest.NewRecorder()
	mux.Handle("/orders/{id}", handler)
	mux.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, target, strings.NewReader("the body")))
	return response{w.Code, w.Header(), w.Body.String()}
}

// captureLog collects what the default logger gets until the test ends.
func captureLog(t *testing.T) *bytes.Buffer {
	var logged bytes.Buffer
	slog.SetDefault(slog.New(slog.NewTextHandler(&logged, nil)))
	t.Cleanup(func() { slog.SetDefault(slog.New(slog.DiscardHandler)) })
	return &logged
}

func paid(c *fiber.Ctx) error { return c.SendString("paid") }

func paidOverNetHTTP(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "paid") }
