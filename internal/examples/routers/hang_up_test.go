package routers_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/labstack/echo/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/echoguard/echo4guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// order is paid at a provider that finishes each charge which it has begun. Its lock protects the fields.
type order struct {
	charges int
	paid    bool
}

func (o *order) pay(w http.ResponseWriter, r *http.Request) {
	if o.paid {
		return
	}
	o.charges++
	select {
	case <-time.After(2 * time.Second):
		o.paid = true
	case <-r.Context().Done():
		w.WriteHeader(http.StatusBadGateway)
	}
}

func TestADoubleClickIsChargedOnceUnlessTheRouteOptsOut(t *testing.T) {
	for router, mount := range routers {
		for name, tc := range map[string]struct {
			options []guard.Option
			charges int
		}{
			"no option":          {charges: 1},
			"RunToCompletion(0)": {options: []guard.Option{guard.RunToCompletion(0)}, charges: 2},
		} {
			t.Run(router+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					store, o := memstore.New(), &order{}
					click := func(ctx context.Context) int {
						locks, err := guard.New(store) // Each click reaches another replica.
						assert.NoError(t, err)
						w := httptest.NewRecorder()
						route := mount(locks.Class("order", tc.options...), o.pay)
						route.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, "/orders/42", http.NoBody))
						return w.Code
					}
					first, hangUp := context.WithCancel(t.Context())
					var clicks sync.WaitGroup
					clicks.Go(func() { click(first) })
					time.Sleep(time.Second)
					hangUp()
					assert.Equal(t, http.StatusOK, click(t.Context()))
					clicks.Wait()
					assert.Equal(t, tc.charges, o.charges)
				})
			})
		}
	}
}

func TestEveryRouterEndsAHandlerAMinuteAfterItsClientUnlessItStreams(t *testing.T) {
	wait := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	stream := func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusOK)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}
	for router, mount := range routers {
		for name, tc := range map[string]struct {
			handler         http.HandlerFunc
			deadline, takes time.Duration
		}{
			"a hang-up":  {wait, time.Hour, time.Second + time.Minute},
			"a deadline": {wait, time.Second / 2, time.Second / 2},
			"a stream":   {stream, time.Hour, time.Second},
		} {
			t.Run(router+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					locks, err := guard.New(memstore.New())
					require.NoError(t, err)
					ctx, hangUp := context.WithTimeout(t.Context(), tc.deadline)
					defer time.AfterFunc(time.Second, hangUp).Stop()
					began := time.Now()
					r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/orders/42", http.NoBody)
					mount(locks, tc.handler).ServeHTTP(httptest.NewRecorder(), r)
					assert.Equal(t, tc.takes, time.Since(began))
				})
			})
		}
	}
}

// postWithDeadline sends a request whose deadline passes after a second to a new replica with RunToCompletion.
func postWithDeadline(t *testing.T, store guard.Store, overtime time.Duration, route func(middlewares) http.Handler) received {
	locks, err := guard.New(store, guard.RunToCompletion(overtime))
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodPost, "/", http.NoBody)
	r.Header = http.Header{"User": {"ann"}, "Idempotency-Key": {"k"}}
	route(middlewares{guardings["all three"], locks}).ServeHTTP(w, r)
	return received{w.Code, w.Body.String(), w.Header().Get("Idempotent-Replayed") != ""}
}

// A silent handler looks like a middleware that has given up, so only a status shows that the work has finished.
func TestIdempotentStoresASuccessAfterTheDeadlineOnlyIfTheHandlerHasChosenAStatus(t *testing.T) {
	silent := func(_ http.ResponseWriter, r *http.Request) { query(r.Context()) }
	answering := func(w http.ResponseWriter, r *http.Request) {
		query(r.Context())
		w.WriteHeader(http.StatusOK)
	}
	for router, mount := range map[string]func(middlewares, http.HandlerFunc) http.Handler{
		"net/http": func(m middlewares, h http.HandlerFunc) http.Handler { return m.wrap(h) },
		"gin":      func(m middlewares, h http.HandlerFunc) http.Handler { return behindGin(m, gin.WrapF(h)) },
		"echo 5":   func(m middlewares, h http.HandlerFunc) http.Handler { return plainOnEcho(behindEcho5, h)(m, 0) },
		"echo 4":   func(m middlewares, h http.HandlerFunc) http.Handler { return plainOnEcho(behindEcho4, h)(m, 0) },
	} {
		t.Run(router+"/a status", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store, route := memstore.New(), func(m middlewares) http.Handler { return mount(m, answering) }
				assert.Equal(t, received{status: http.StatusOK}, postWithDeadline(t, store, exportTakes, route))
				assert.Equal(t, received{status: http.StatusOK, replayed: true}, postWithDeadline(t, store, exportTakes, route))
			})
		})
		for _, overtime := range []time.Duration{exportTakes, exportTakes / 2} {
			t.Run(router+"/silence with "+overtime.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					store, route := memstore.New(), func(m middlewares) http.Handler { return mount(m, silent) }
					for range 2 {
						assert.Equal(t, http.StatusInternalServerError, postWithDeadline(t, store, overtime, route).status)
					}
				})
			})
		}
	}
}

// The lock passes a handler's error on to echo, which does not make that handler a finished one.
func TestAnErrorThatIsSwallowedAfterTheDeadlineIsNoSuccess(t *testing.T) {
	swallow := func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c echo.Context) error { _ = next(c); return nil }
	}
	cutShort := func(c echo.Context) error {
		query(c.Request().Context())
		return c.Request().Context().Err()
	}
	route := func(m middlewares) http.Handler {
		user := httpguard.Header("User")
		return behindEcho(cutShort, echo4guard.Idempotent(m.locks, user, time.Hour), swallow, echo4guard.New(m.locks, user))
	}
	for _, overtime := range []time.Duration{0, exportTakes / 2} {
		synctest.Test(t, func(t *testing.T) {
			assert.Equal(t, http.StatusInternalServerError, postWithDeadline(t, memstore.New(), overtime, route).status, overtime)
		})
	}
}
