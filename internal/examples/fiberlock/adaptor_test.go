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

func TestTheAdaptorForMiddlewaresIsLoggedOnce(t *testing.T) {
	s, key := newShop(t), httpguard.Query("id")
	for name, middleware := range map[string]func(http.Handler) http.Handler{
		"New":        httpguard.New(s.orders, key),
		"Idempotent": httpguard.Idempotent(s.orders, key, time.Hour),
		"Track":      httpguard.Track(s.orders),
	} {
		t.Run(name, func(t *testing.T) {
			logged := captureLog(t)
			app := route(adaptor.HTTPMiddleware(middleware), s.reportHeld(t))
			for _, attempt := range []string{"first", "second"} {
				assert.Equal(t, "false", post(t, app, "/orders/42?id=42", "Idempotency-Key", attempt).body)
			}
			require.Equal(t, 1, strings.Count(logged.String(), "\n"), logged)
			assert.Regexp(t, "level=ERROR .*adaptor.HTTPMiddleware.* class=order", logged.String())
		})
	}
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
