package routers_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/labstack/echo/v4"
	echomiddleware "github.com/labstack/echo/v4/middleware"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/echolock"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// The manual lists these mountings under "Running unlocked by mistake". The handler takes longer than the timeouts.
func TestTheLockLastsUntilTheWrappedHandlerReturns(t *testing.T) {
	const timeout = time.Second
	onGin := func(handlers ...gin.HandlerFunc) http.Handler {
		g := gin.New()
		g.Any("/", handlers...)
		return g
	}
	for name, tc := range map[string]struct {
		mount  func(lock wrapper, h http.Handler) http.Handler
		locked bool
	}{
		"gin.WrapH around a placeholder": {func(lock wrapper, h http.Handler) http.Handler {
			return onGin(gin.WrapH(lock(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))), gin.WrapH(h))
		}, false},
		"gin.WrapH around the handler": {func(lock wrapper, h http.Handler) http.Handler { return onGin(gin.WrapH(lock(h))) }, true},
		"TimeoutHandler inside":        {func(lock wrapper, h http.Handler) http.Handler { return lock(http.TimeoutHandler(h, timeout, "")) }, false},
		"TimeoutHandler outside":       {func(lock wrapper, h http.Handler) http.Handler { return http.TimeoutHandler(lock(h), timeout, "") }, true},
		"ContextTimeout of echo inside": {func(lock wrapper, h http.Handler) http.Handler {
			e := echo.New()
			e.Any("/", echo.WrapHandler(h), echolock.On(lock), echomiddleware.ContextTimeout(timeout))
			return e
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				locks, err := guard.New(memstore.New())
				require.NoError(t, err)
				free := make(chan bool, 1)
				handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					time.Sleep(2 * timeout)
					ran, err := guard.Try(t.Context(), locks.Name("42"), context.Cause)
					assert.NoError(t, err)
					assert.Equal(t, tc.locked, guard.Holds(r.Context(), locks.Name("42")))
					free <- ran
				})
				router := tc.mount(httpguard.New(locks, httpguard.Query("id")), handler)
				router.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/?id=42", http.NoBody))
				assert.Equal(t, tc.locked, !<-free)
				require.NoError(t, locks.Close(t.Context()))
			})
		})
	}
}
