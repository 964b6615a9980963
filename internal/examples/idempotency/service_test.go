package idempotency_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/labstack/echo/v5"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/echoguard"
	"github.com/holdfast-go/holdfast/middleware/ginguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

const maxWait = 10 * time.Second

// route is a handler behind Track, a lock and Idempotent.
type route struct {
	waitFor httpguard.Key
	caller  httpguard.Key
	options []httpguard.Option
	handler http.HandlerFunc
}

func noLock(*http.Request) ([]string, error) { return nil, httpguard.ErrSkip }

type mount func(locks *guard.Guard, r route) http.Handler

func onNetHTTP(locks *guard.Guard, r route) http.Handler {
	wait := httpguard.New(locks.Class("duplicate"), r.waitFor, httpguard.MaxWait(maxWait))
	once := httpguard.Idempotent(locks.Class("once"), r.caller, time.Hour, r.options...)
	return httpguard.Track(locks)(wait(once(r.handler)))
}

func onGin(locks *guard.Guard, r route) http.Handler {
	gin.SetMode(gin.TestMode)
	wait := ginguard.New(locks.Class("duplicate"), r.waitFor, httpguard.MaxWait(maxWait))
	once := ginguard.Idempotent(locks.Class("once"), r.caller, time.Hour, r.options...)
	router := gin.New()
	router.POST("/", ginguard.Track(locks), wait, once, gin.WrapF(r.handler))
	return router
}

func onEcho(locks *guard.Guard, r route) http.Handler {
	wait := echoguard.New(locks.Class("duplicate"), r.waitFor, httpguard.MaxWait(maxWait))
	once := echoguard.Idempotent(locks.Class("once"), r.caller, time.Hour, r.options...)
	router := echo.New()
	router.POST("/", echo.WrapHandler(r.handler), echoguard.Track(locks), wait, once)
	return router
}

// service is a set of replicas on one store.
type service struct {
	t     *testing.T
	mount mount
	store *memstore.Store
	runs  atomic.Int32
}

func onEachRouter(t *testing.T, test func(t *testing.T, s *service)) {
	for name, mount := range map[string]mount{"net/http": onNetHTTP, "gin": onGin, "echo": onEcho} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, &service{t: t, mount: mount, store: memstore.New()}) })
		})
	}
}

func (s *service) newGuard() *guard.Guard {
	locks, err := guard.New(s.store)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = locks.Shutdown(context.Background()) })
	return locks
}

func (s *service) replica(r route) http.Handler { return s.mount(s.newGuard(), r) }

// work returns a handler that takes d, and answers with the number of its run unless it is cancelled.
func (s *service) work(d time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		run := s.runs.Add(1)
		select {
		case <-time.After(d):
			w.WriteHeader(http.StatusCreated)
			fmt.Fprint(w, "run ", run)
		case <-r.Context().Done():
		}
	}
}

// send starts a request, and returns when that is answered or has to wait.
func send(ctx context.Context, replica http.Handler, header http.Header) <-chan *httptest.ResponseRecorder {
	answered := make(chan *httptest.ResponseRecorder, 1)
	go func() {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost, "/", strings.NewReader("{}"))
		r.Header = header.Clone()
		replica.ServeHTTP(w, r)
		answered <- w
	}()
	synctest.Wait()
	return answered
}

// outcome returns the status of a response, followed by its body or by the code of the problem in that.
func outcome(w *httptest.ResponseRecorder) string {
	var problem struct {
		Code string `json:"code"`
	}
	if json.Unmarshal(w.Body.Bytes(), &problem) == nil {
		return fmt.Sprint(w.Code, " ", problem.Code)
	}
	return fmt.Sprint(w.Code, " ", w.Body)
}

func (s *service) post(replica http.Handler, header http.Header) string {
	return outcome(<-send(s.t.Context(), replica, header))
}
