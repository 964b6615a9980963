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
	echo5 "github.com/labstack/echo/v5"
	echo5middleware "github.com/labstack/echo/v5/middleware"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/echoguard"
	"github.com/holdfast-go/holdfast/middleware/echoguard/echo4guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// The manual lists these mountings under "Running unlocked by mistake". The handler takes longer than the timeouts.
func TestTheLockLastsUntilTheWrappedHandlerReturns(t *testing.T) {
	const timeout = time.Second
	id := httpguard.Query("id")
	lock := func(locks *guard.Guard, h http.Handler) http.Handler { return httpguard.New(locks, id)(h) }
	onGin := func(handlers ...gin.HandlerFunc) http.Handler {
		g := gin.New()
		g.Any("/", handlers...)
		return g
	}
	for name, tc := range map[string]struct {
		mount  func(locks *guard.Guard, h http.Handler) http.Handler
		locked bool
	}{
		"gin.WrapH around a placeholder": {func(locks *guard.Guard, h http.Handler) http.Handler {
			return onGin(gin.WrapH(lock(locks, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))), gin.WrapH(h))
		}, false},
		"gin.WrapH around the handler": {func(locks *guard.Guard, h http.Handler) http.Handler {
			return onGin(gin.WrapH(lock(locks, h)))
		}, true},
		"TimeoutHandler behind another middleware inside": {func(locks *guard.Guard, h http.Handler) http.Handler {
			return lock(locks, http.MaxBytesHandler(http.TimeoutHandler(h, timeout, ""), 1<<20))
		}, false},
		"TimeoutHandler outside": {func(locks *guard.Guard, h http.Handler) http.Handler {
			return http.TimeoutHandler(lock(locks, h), timeout, "")
		}, true},
		"ContextTimeout of echo 5 inside": {func(locks *guard.Guard, h http.Handler) http.Handler {
			e := echo5.New()
			e.Any("/", echo5.WrapHandler(h), echoguard.New(locks, id), echo5middleware.ContextTimeout(timeout))
			return e
		}, true},
		"ContextTimeout of echo 4 inside": {func(locks *guard.Guard, h http.Handler) http.Handler {
			e := echo.New()
			e.Any("/", echo.WrapHandler(h), echo4guard.New(locks, id), echomiddleware.ContextTimeout(timeout))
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
				router := tc.mount(locks, handler)
				router.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/?id=42", http.NoBody))
				assert.Equal(t, tc.locked, !<-free)
				require.NoError(t, locks.Close(t.Context()))
			})
		})
	}
}
