package routers_test

import (
	"io"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"
	echo5 "github.com/labstack/echo/v5"

	"github.com/holdfast-go/holdfast/middleware/echoguard"
	"github.com/holdfast-go/holdfast/middleware/echoguard/echo4guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// This file mounts the exports of shutdown_test.go on each version of echo.

// echoContext has what the exports need of the Context of either version.
type echoContext interface {
	Request() *http.Request
	Stream(status int, contentType string, body io.Reader) error
}

type (
	echoHandler = func(c echoContext, w http.ResponseWriter) error
	echoMount   = func(lock middlewares, h echoHandler) http.Handler
)

func behindEcho(h echo.HandlerFunc, adapters ...echo.MiddlewareFunc) http.Handler {
	router := echo.New()
	router.Use(adapters...)
	router.POST("/", h)
	return router
}

func behindEcho4(lock middlewares, h echoHandler) http.Handler {
	user := httpguard.Header("User")
	chain := chosen(lock.guarding, echo4guard.Track(lock.locks), echo4guard.Idempotent(lock.locks, user, time.Hour), echo4guard.New(lock.locks, user))
	return behindEcho(func(c echo.Context) error { return h(c, c.Response()) }, chain...)
}

func behindEcho5(lock middlewares, h echoHandler) http.Handler {
	router, user := echo5.New(), httpguard.Header("User")
	router.Use(chosen(lock.guarding, echoguard.Track(lock.locks), echoguard.Idempotent(lock.locks, user, time.Hour), echoguard.New(lock.locks, user))...)
	router.POST("/", func(c *echo5.Context) error { return h(c, c.Response()) })
	return router
}

func plainOnEcho(mount echoMount, h http.HandlerFunc) func(middlewares, int) http.Handler {
	return func(lock middlewares, _ int) http.Handler {
		return mount(lock, func(c echoContext, w http.ResponseWriter) error {
			h(w, c.Request())
			return nil
		})
	}
}

func streamOnEcho(mount echoMount) func(middlewares, int) http.Handler {
	return func(lock middlewares, status int) http.Handler {
		return mount(lock, func(c echoContext, _ http.ResponseWriter) error {
			ctx := c.Request().Context()
			rows, sink := io.Pipe()
			go func() {
				writeRows(ctx, sink)
				sink.CloseWithError(ctx.Err())
			}()
			return c.Stream(status, "text/plain", rows)
		})
	}
}
