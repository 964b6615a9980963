package routers_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// end is one way in which a request can end.
type end struct {
	path    string // "/orders/042" if empty
	options []guard.Option
	store   store
	rival   time.Duration // has the lock first, for that long
	leave   bool          // the client does, while it waits
	handler http.HandlerFunc

	status int // 0: the client sees the response break off
	runs   int32
}

// store is a memstore, unless one of the errors is set.
type store struct {
	guard.Store
	acquire, release error
}

func (s store) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if s.acquire != nil {
		return guard.Lease{}, s.acquire
	}
	return s.Store.Acquire(ctx, r)
}

func (s store) Release(ctx context.Context, l guard.Lease) error {
	return errors.Join(s.release, s.Store.Release(ctx, l))
}

func pay(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body)
}

func lost(r *http.Request) { <-r.Context().Done() }

var short = []guard.Option{guard.MaxHold(200 * time.Millisecond)}

var ends = map[string]end{
	"success":                                {handler: pay, status: 200, runs: 1},
	"success, after more than ReadTimeout":   {handler: pay, rival: readTimeout + 200*time.Millisecond, status: 200, runs: 1},
	"the lock is held":                       {handler: pay, rival: time.Minute, options: []guard.Option{guard.NoWait()}, status: 409},
	"the store is away":                      {handler: pay, store: store{acquire: guard.ErrUnavailable}, options: []guard.Option{guard.NoWait()}, status: 503},
	"no usable key":                          {handler: pay, path: "/orders/x", status: 400},
	"the client leaves":                      {handler: pay, rival: time.Minute, leave: true},
	"the handler panics":                     {handler: func(http.ResponseWriter, *http.Request) { panic("a bug") }, status: 500, runs: 1},
	"the lease is lost before the response":  {handler: func(_ http.ResponseWriter, r *http.Request) { lost(r) }, options: short, status: 500, runs: 1},
	"the lease is lost when all was written": {handler: pay, store: store{release: guard.ErrLost}, status: 500, runs: 1},
	"the lease is lost in the middle of the response": {handler: func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "{")
		_ = http.NewResponseController(w).Flush()
		lost(r)
		_, _ = io.WriteString(w, "}")
	}, options: short, runs: 1},
	"the lease is lost after the response": {handler: func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", "8192")
		_, _ = w.Write(make([]byte, 8192))
		_ = http.NewResponseController(w).Flush()
		lost(r)
	}, options: short, runs: 1},
}

func TestEveryWayToEndBehindEveryRouter(t *testing.T) {
	gin.SetMode(gin.ReleaseMode)
	gin.DefaultErrorWriter = io.Discard
	for router, mount := range routers {
		for proto, http2 := range map[string]bool{"HTTP/1.1": false, "HTTP/2": true} {
			for name, e := range ends {
				t.Run(router+"/"+proto+"/"+name, func(t *testing.T) {
					t.Parallel()
					e.run(t, func(orders *guard.Guard, h http.HandlerFunc) *httptest.Server {
						return start(t, mount(orders, h), http2)
					})
				})
			}
		}
	}
}

func (e end) run(t *testing.T, serve func(*guard.Guard, http.HandlerFunc) *httptest.Server) {
	e.store.Store = memstore.New()
	over := make(chan guard.Outcome, 1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	watch := observer{over: over}
	if e.leave {
		watch.waiting = cancel
	}
	locks, err := guard.New(e.store, guard.Observe(watch))
	require.NoError(t, err)
	orders := locks.Class("order", e.options...)
	if e.rival > 0 {
		lease, err := e.store.Store.Acquire(t.Context(), guard.Request{Name: "order/42", Owner: "rivalrivalrivalrival22", TTL: time.Minute})
		require.NoError(t, err)
		time.AfterFunc(e.rival, func() { _ = e.store.Store.Release(context.Background(), lease) })
	}
	var runs atomic.Int32
	s := serve(orders, func(w http.ResponseWriter, r *http.Request) {
		runs.Add(1)
		e.handler(w, r)
	})

	if e.path == "" {
		e.path = "/orders/042"
	}
	status, err := send(ctx, s, e.path)
	assert.Equal(t, e.status, status, err)
	if e.leave {
		assert.Equal(t, guard.ResultCanceled, (<-over).Result)
	}
	assert.Equal(t, e.runs, runs.Load())
}

// send returns the status of a complete response with one body, 0 for any other.
func send(ctx context.Context, s *httptest.Server, path string) (int, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL+path, strings.NewReader(`{"cents":100}`))
	if err != nil {
		return 0, err
	}
	resp, err := s.Client().Do(r)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err
	}
	if len(body) > 0 && !json.Valid(body) {
		return 0, errors.New("not one body: " + string(body))
	}
	return resp.StatusCode, nil
}

type observer struct {
	over    chan guard.Outcome
	waiting func()
}

func (o observer) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }
func (o observer) End(_ context.Context, out guard.Outcome)                { o.over <- out }

func (o observer) Event(_ context.Context, e guard.Event) {
	if e.Kind == guard.Waiting && o.waiting != nil {
		o.waiting()
	}
}
