package ginguard_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/ginguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// nameOfLock answers with the name of the lock that it runs under.
func nameOfLock(c *gin.Context) {
	grant, err := fence.Require(c.Request.Context())
	if err != nil {
		c.String(http.StatusOK, "no lock")
		return
	}
	c.String(http.StatusOK, grant.Name)
}

func get(h http.Handler, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, http.NoBody))
	return w
}

func TestKeysReadTheParametersOfTheRoute(t *testing.T) {
	locks, router := newLocks(t), gin.New()
	router.GET("/orders/:id/pay", ginguard.New(locks, httpguard.Int("id")), nameOfLock)
	router.GET("/files/*path", ginguard.New(locks, httpguard.PathValue("path")), nameOfLock)
	router.GET("/carts/:cart", ginguard.New(locks, httpguard.Int("car")), nameOfLock)

	assert.Equal(t, "42", get(router, "/orders/042/pay").Body.String())
	assert.Equal(t, locks.Name("/a/b").String(), get(router, "/files/a/b").Body.String())
	assert.Equal(t, http.StatusBadRequest, get(router, "/orders/x/pay").Code)
	assert.Equal(t, http.StatusBadRequest, get(router, "/orders//pay").Code, "an empty parameter is the client's mistake")
	assert.Equal(t, http.StatusInternalServerError, get(router, "/carts/7").Code, "a wrong name is the program's")
}

func signedInUser(c *gin.Context) ([]string, error) { return []string{c.GetString("user")}, nil }

func TestAKeyReadsWhatTheAuthenticationHasLeft(t *testing.T) {
	locks, router := newLocks(t), gin.New()
	router.Use(ginguard.Track(locks), func(c *gin.Context) { c.Set("user", c.Query("user")) })
	router.GET("/carts/:id", ginguard.New(locks, httpguard.Join(ginguard.Key(signedInUser), httpguard.Int("id"))), nameOfLock)

	assert.Equal(t, "ann/7", get(router, "/carts/7?user=ann").Body.String())
	assert.Equal(t, "bob/7", get(router, "/carts/7?user=bob").Body.String())
	assert.Equal(t, http.StatusBadRequest, get(router, "/carts/7").Code)
}

func TestMistakesAreFoundEarly(t *testing.T) {
	locks := newLocks(t)
	assert.Panics(t, func() { ginguard.Key(nil) })
	assert.Panics(t, func() { ginguard.New(locks, nil) })
	assert.Panics(t, func() { ginguard.Idempotent(locks, user, 0) })
	assert.Panics(t, func() { ginguard.Track(nil) })
	_, err := ginguard.Key(signedInUser)(order42(t.Context(), ""))
	assert.ErrorIs(t, err, guard.ErrInvalid)
}

func TestAMistakeIsLoggedOnceForItsRoute(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	locks := newLocks(t)
	router := route(locks, "", ginguard.New(locks, httpguard.Int("number")), nameOfLock)
	for range 3 {
		assert.Equal(t, http.StatusInternalServerError, post(t.Context(), router).Code)
	}
	assert.Equal(t, 1, strings.Count(log.String(), "cannot be locked"), log.String())
	assert.Contains(t, log.String(), "/orders/:id")
}

func TestARefusalAbortsTheChain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, start := newLocks(t), time.Now()
		rival, err := guard.Acquire(t.Context(), locks.Name("ann"))
		require.NoError(t, err)
		defer rival.Release()
		lock := ginguard.New(locks, user, httpguard.MaxWait(time.Second))
		w := post(t.Context(), route(locks, manualOrder, lock, func(*gin.Context) { assert.Fail(t, "the handler ran") }))
		assert.Equal(t, http.StatusConflict, w.Code)
		assert.Contains(t, w.Body.String(), `"code":"contended"`)
		assert.Equal(t, time.Second, time.Since(start))
	})
}

func TestAShutdownWaitsForATrackedRequestAndNamesItsRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := newLocks(t)
		router := route(locks, manualOrder, func(c *gin.Context) { <-c.Request.Context().Done() })
		go post(t.Context(), router)
		synctest.Wait()
		drain, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		assert.ErrorContains(t, locks.Shutdown(drain), "POST /orders/:id")
		assert.Equal(t, http.StatusServiceUnavailable, post(t.Context(), router).Code)
	})
}

func TestTheGinContextHasTheLockOnlyWithContextWithFallback(t *testing.T) {
	for _, fallback := range []bool{false, true} {
		router := route(newLocks(t), "lock", func(c *gin.Context) {
			_, err := fence.Require(c)
			assert.Equal(t, fallback, err == nil)
			assert.Equal(t, fallback, c.Done() != nil)
		})
		router.ContextWithFallback = fallback
		assert.Equal(t, http.StatusOK, post(t.Context(), router).Code)
	}
}

type (
	localeKey struct{}
	rolesKey  struct{}
)

func TestAMiddlewareOutsideGetsItsContextBackWithTheHandlersValues(t *testing.T) {
	for _, order := range []string{"lock", "idempotent", "track", "track idempotent lock"} {
		locks := newLocks(t)
		var after context.Context
		outside := func(c *gin.Context) {
			writer := c.Writer
			c.Next()
			after = c.Request.Context()
			assert.Same(t, writer, c.Writer)
		}
		handler := func(c *gin.Context) {
			ctx, cancel := context.WithCancel(c.Request.Context())
			defer cancel()
			ctx = context.WithValue(ctx, userKey{}, "ann")
			c.Request = c.Request.WithContext(context.WithValue(ctx, localeKey{}, "fr"))
		}
		ctx := context.WithValue(context.WithValue(t.Context(), localeKey{}, "en"), rolesKey{}, []string{"admin"})
		ctx, cancel := context.WithCancelCause(ctx)
		post(ctx, route(locks, "", append(append(gin.HandlersChain{outside}, chain(locks, order)...), handler)...))

		assert.Equal(t, []any{"ann", "fr", []string{"admin"}}, []any{after.Value(userKey{}), after.Value(localeKey{}), after.Value(rolesKey{})})
		_, err := fence.Require(after)
		assert.ErrorIs(t, err, fence.ErrMissing, order)
		assert.NoError(t, guard.Do(after, locks.Name("ann"), context.Cause), order)
		cancel(errDeclined)
		assert.Equal(t, errDeclined, context.Cause(after), order)
	}
}

func TestTheServerFindsTheUploadedFilesThatItHasToRemove(t *testing.T) {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	file, err := form.CreateFormFile("receipt", "receipt.txt")
	require.NoError(t, err)
	io.WriteString(file, "paid")
	require.NoError(t, form.Close())
	r := order42(t.Context(), "")
	r.Body = io.NopCloser(&body)
	r.Header.Set("Content-Type", form.FormDataContentType())

	route(newLocks(t), "track idempotent lock", func(c *gin.Context) {
		_, err := c.FormFile("receipt")
		assert.NoError(t, err)
	}).ServeHTTP(httptest.NewRecorder(), r)
	require.NotNil(t, r.MultipartForm)
	assert.Len(t, r.MultipartForm.File, 1)
	assert.Empty(t, r.Pattern)
}

func TestAMiddlewareOutsideDoesNotSayThatAHandlerHasNotRun(t *testing.T) {
	answer := func(c *gin.Context) {
		c.Next()
		httpguard.Error(c.Writer, c.Request, c.Errors.Last())
	}
	for order, want := range map[string]int{"lock": 500, "idempotent": 500, "track lock": 500, "track": 409, "skip": 409} {
		locks := newLocks(t)
		handlers := append(gin.HandlersChain{answer}, chain(locks, order)...)
		router := route(locks, "", append(handlers, func(c *gin.Context) { c.Error(guard.ErrHeld) })...)
		assert.Equal(t, want, post(t.Context(), router).Code, order)
	}
}
