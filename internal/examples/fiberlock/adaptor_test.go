package fiberlock_test

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/gofiber/fiber/v2/middleware/adaptor"
	recovery "github.com/gofiber/fiber/v2/middleware/recover"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// reportHeld answers whether somebody holds order 42.
func (s shop) reportHeld(t *testing.T) fiber.Handler {
	return func(c *fiber.Ctx) error {
		free, err := guard.Try(t.Context(), s.orders.Name("42"), context.Cause)
		assert.NoError(t, err)
		return c.SendString(strconv.FormatBool(!free))
	}
}

func TestTheAdaptorForMiddlewaresIsRefusedAndLoggedOnce(t *testing.T) {
	s, key := newShop(t), httpguard.Query("id")
	chained, late := httpguard.New(s.orders, key), httpguard.New(s.orders, key)
	for name, middleware := range map[string]func(http.Handler) http.Handler{
		"New":                           httpguard.New(s.orders, key),
		"New with a path value":         httpguard.New(s.orders, httpguard.Int("id")),
		"Idempotent":                    httpguard.Idempotent(s.orders, key, time.Hour),
		"New before another middleware": func(next http.Handler) http.Handler { return chained(HTTPMiddleware(next)) },
		"New that is applied for each request": func(next http.Handler) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { late(next).ServeHTTP(w, r) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			logged := captureLog(t)
			app := route(adaptor.HTTPMiddleware(middleware), func(*fiber.Ctx) error {
				assert.Fail(t, "the handler has run")
				return nil
			})
			for _, attempt := range []string{"first", "second"} {
				got := post(t, app, "/orders/42?id=42", "Idempotency-Key", attempt)
				assert.Equal(t, http.StatusInternalServerError, got.status)
				assert.Contains(t, got.body, `"code":"invalid"`)
			}
			require.Equal(t, 1, strings.Count(logged.String(), "\n"), logged)
			assert.Regexp(t, "level=ERROR .* class=order .*adaptor.HTTPMiddleware", logged.String())
		})
	}
}

func TestTheAdaptorForMiddlewaresServesARequestThatNeedsNoLock(t *testing.T) {
	s, skip := newShop(t), func(*http.Request) ([]string, error) { return nil, httpguard.ErrSkip }
	for name, middleware := range map[string]func(http.Handler) http.Handler{
		"ErrSkip": httpguard.New(s.orders, skip),
		"Track":   httpguard.Track(s.orders),
	} {
		logged := captureLog(t)
		assert.Equal(t, "false", post(t, route(adaptor.HTTPMiddleware(middleware), s.reportHeld(t)), "/orders/42").body, name)
		assert.Contains(t, logged.String(), "adaptor.HTTPMiddleware", name)
	}
}

// Routers such as gorilla/mux apply a middleware for each request, here while the adaptor is still on the stack.
func TestAWholeHandlerIsLockedBehindAnUnrelatedAdaptor(t *testing.T) {
	s := newShop(t)
	lock, ofFiber := httpguard.New(s.orders, httpguard.Query("id")), adaptor.FiberHandler(s.reportHeld(t))
	whole := adaptor.HTTPHandlerFunc(func(w http.ResponseWriter, r *http.Request) { lock(ofFiber).ServeHTTP(w, r) })
	assert.Equal(t, "true", post(t, route(adaptor.HTTPMiddleware(HTTPMiddleware), whole), "/orders/42?id=42").body)
}

// Such a response breaks off by a panic, from which fasthttp itself does not recover.
func TestALargeResponseUnderTheAdaptorIsReplacedByFibersRecoveryIfItsLockIsLost(t *testing.T) {
	s := newShop(t)
	locked := httpguard.New(s.orders, httpguard.Query("id"))(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(make([]byte, 100<<10))
		assert.NoError(t, s.store.Lose(s.orders.Name("42")))
	}))
	assert.Equal(t, http.StatusInternalServerError, post(t, route(recovery.New(), adaptor.HTTPHandler(locked)), "/orders/42?id=42").status)
}

// HTTPMiddleware has the name of Fiber's function, and is not Fiber's.
func HTTPMiddleware(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { next.ServeHTTP(w, r) })
}

func TestAWholeHandlerUnderTheAdaptorIsLockedAndNotLogged(t *testing.T) {
	s, logged := newShop(t), captureLog(t)
	lock := httpguard.New(s.orders, httpguard.Query("id"))
	ofFiber := adaptor.FiberHandler(s.reportHeld(t))
	for _, handler := range []http.Handler{ofFiber, HTTPMiddleware(ofFiber)} {
		assert.Equal(t, "true", post(t, route(adaptor.HTTPHandler(lock(handler))), "/orders/42?id=42").body)
	}
	assert.Empty(t, logged.String())
}
