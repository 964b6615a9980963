// Package routers_test runs one table of requests behind every supported router.
package routers_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"
	"github.com/gorilla/mux"
	"github.com/labstack/echo/v4"
	echomiddleware "github.com/labstack/echo/v4/middleware"
	echo5 "github.com/labstack/echo/v5"
	echo5middleware "github.com/labstack/echo/v5/middleware"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/examples/muxlock"
	"github.com/holdfast-go/holdfast/middleware/echoguard"
	"github.com/holdfast-go/holdfast/middleware/echoguard/echo4guard"
	"github.com/holdfast-go/holdfast/middleware/ginguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// routers mount h under a lock at /orders/{id}, with the recovery that is usual there.
var routers = map[string]func(orders *guard.Guard, h http.HandlerFunc) http.Handler{
	"net/http": func(orders *guard.Guard, h http.HandlerFunc) http.Handler {
		m := http.NewServeMux()
		m.Handle("/orders/{id}", byID(orders)(h))
		return recovered(m)
	},
	"chi": func(orders *guard.Guard, h http.HandlerFunc) http.Handler {
		r := chi.NewRouter()
		r.Use(middleware.Recoverer)
		r.With(byID(orders)).Handle("/orders/{id}", h)
		return r
	},
	"echo 5": func(orders *guard.Guard, h http.HandlerFunc) http.Handler {
		e := echo5.New()
		e.Use(echo5middleware.Recover())
		e.Any("/orders/:id", func(c *echo5.Context) error {
			h(c.Response(), c.Request())
			return c.Request().Context().Err() // A query would return this.
		}, echoguard.New(orders, httpguard.Int("id")))
		return e
	},
	"echo 4": func(orders *guard.Guard, h http.HandlerFunc) http.Handler {
		return onEcho4(echo4guard.New(orders, httpguard.Int("id")), h)
	},
	"gin": func(orders *guard.Guard, h http.HandlerFunc) http.Handler {
		g := gin.New()
		g.Use(gin.Recovery())
		g.Any("/orders/:id", ginguard.New(orders, httpguard.Int("id")), gin.WrapF(h))
		return g
	},
	"gorilla": func(orders *guard.Guard, h http.HandlerFunc) http.Handler {
		r := mux.NewRouter()
		r.Use(muxlock.PathValues)
		r.Handle("/orders/{id}", byID(orders)(h))
		return recovered(r)
	},
}

func onEcho4(lock echo.MiddlewareFunc, h http.HandlerFunc) http.Handler {
	e := echo.New()
	e.Use(echomiddleware.Recover())
	e.Any("/orders/:id", func(c echo.Context) error {
		h(c.Response(), c.Request())
		return c.Request().Context().Err() // as a query would
	}, lock)
	return e
}

func byID(orders *guard.Guard) wrapper { return httpguard.New(orders, httpguard.Int("id")) }

// recovered is a simple recovery, which also keeps http.ErrAbortHandler from the server.
func recovered(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if recover() != nil {
				w.WriteHeader(http.StatusInternalServerError)
			}
		}()
		next.ServeHTTP(w, r)
	})
}

const readTimeout = 500 * time.Millisecond

// start serves h with every time-out that a server has.
func start(t *testing.T, h http.Handler, http2 bool) *httptest.Server {
	s := httptest.NewUnstartedServer(h)
	s.Config.ReadHeaderTimeout = readTimeout
	s.Config.ReadTimeout = readTimeout
	s.Config.WriteTimeout = 20 * time.Second
	s.Config.IdleTimeout = readTimeout
	if s.EnableHTTP2 = http2; http2 {
		s.StartTLS()
	} else {
		s.Start()
	}
	t.Cleanup(s.Close)
	return s
}
