package echoguard_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	echo4 "github.com/labstack/echo/v4"
	echo5 "github.com/labstack/echo/v5"
	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// groups returns routers with the group /orders, which has the middlewares, one route with an id and one without.
func groups(layers ...layer) map[string]http.Handler {
	router4, router5 := echo4.New(), echo5.New()
	group4, group5 := router4.Group("/orders"), router5.Group("/orders")
	for _, l := range layers {
		group4.Use(l.v4)
		group5.Use(l.v5)
	}
	for _, path := range []string{"/:id/pay", ""} {
		group4.POST(path, func(c echo4.Context) error { return c.NoContent(http.StatusCreated) })
		group5.POST(path, func(c *echo5.Context) error { return c.NoContent(http.StatusCreated) })
	}
	return map[string]http.Handler{"echo 4": router4, "echo 5": router5}
}

func statusAt(t *testing.T, router http.Handler, method, path string) int {
	w, r := httptest.NewRecorder(), order42(t.Context(), "")
	r.Method, r.URL.Path = method, path
	router.ServeHTTP(w, r)
	return w.Code
}

func TestAnUnknownPathInALockedGroupIsNotFound(t *testing.T) {
	locks, id := newLocks(t), httpguard.Int("id")
	for _, ours := range []layer{lockLayer(locks, id), idempotentLayer(locks, id)} {
		for name, router := range groups(ours) {
			assert.Equal(t, http.StatusCreated, statusAt(t, router, http.MethodPost, "/orders/42/pay"), name)
			assert.Equal(t, http.StatusNotFound, statusAt(t, router, http.MethodPost, "/orders/42/typo"), name)
			assert.Equal(t, http.StatusNotFound, statusAt(t, router, http.MethodPut, "/orders"), name)
			assert.Equal(t, http.StatusInternalServerError, statusAt(t, router, http.MethodPost, "/orders"), "%s: this route lacks the id", name)
		}
	}
}

// echo's Proxy is such a middleware.
func TestAMiddlewareThatServesTheUnknownPathsOfAGroupNeverRunsUnlocked(t *testing.T) {
	proxy := custom(func(c echoContext, _ func() error) error { return nameOfLock(c) })
	for name, router := range groups(lockLayer(newLocks(t), user), proxy) {
		assert.Equal(t, http.StatusOK, statusAt(t, router, http.MethodPost, "/orders/anything"), name)
	}
	for name, router := range groups(lockLayer(newLocks(t), httpguard.Int("id")), proxy) {
		assert.Equal(t, http.StatusNotFound, statusAt(t, router, http.MethodPost, "/orders/anything"), name)
	}
}

func TestABodyOfUnknownLengthThatExceedsTheBodyLimitGets413(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		locks := newLocks(t)
		for name, ours := range map[string]layer{
			"New":                    layerCalled(locks, "lock"),
			"Idempotent":             layerCalled(locks, "idempotent"),
			"New without read-ahead": lockLayer(locks, user, httpguard.ReadAhead(0)),
		} {
			router := v.build(app{use: chain(locks, "limit"), onRoute: []layer{ours}, handler: func(c echoContext) error {
				_, err := io.ReadAll(c.Request().Body)
				return err
			}})
			w, r := httptest.NewRecorder(), order42(t.Context(), "")
			r.Body, r.ContentLength = io.NopCloser(strings.NewReader(large)), -1
			router.ServeHTTP(w, r)
			assert.Equal(t, http.StatusRequestEntityTooLarge, w.Code, name)
		}
	})
}

// declineAfterContinue answers as echo's Proxy does if the client has sent "Expect: 100-continue".
func declineAfterContinue(c echoContext) error {
	c.writer().WriteHeader(http.StatusContinue)
	return c.String(http.StatusPaymentRequired, "declined")
}

func TestAFailureThatEchoDropsAfterAHintIsNotReplayedAsASuccess(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for _, order := range []string{"idempotent", "gzip track idempotent", "track idempotent lock"} {
			server := serve(t, v.route(newLocks(t), order, declineAfterContinue), false)
			statusOf(t, server)
			assert.Contains(t, []int{http.StatusPaymentRequired, http.StatusInternalServerError}, statusOf(t, server), order)
		}
	})
}

func TestTheStatusAfterAHintSurvivesBehindTheGzipOfEcho5(t *testing.T) {
	for _, order := range []string{"gzip", "gzip track", "gzip track idempotent lock"} {
		server := serve(t, versions["echo 5"].route(newLocks(t), order, declineAfterContinue), false)
		assert.Equal(t, http.StatusPaymentRequired, statusOf(t, server), order)
	}
}

func TestAReplayWithoutABodyIsNotMarkedAsCompressed(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for name, h := range map[string]handler{
			"204":      func(c echoContext) error { return c.NoContent(http.StatusNoContent) },
			"redirect": func(c echoContext) error { return c.Redirect(http.StatusSeeOther, "/orders/42") },
		} {
			router := v.route(newLocks(t), manualOrder+" idempotent", h)
			first, replay := httptest.NewRecorder(), httptest.NewRecorder()
			for _, w := range []*httptest.ResponseRecorder{first, replay} {
				r := order42(t.Context(), "")
				r.Header.Set("Accept-Encoding", "gzip")
				router.ServeHTTP(w, r)
			}
			want := first.Result().Header.Clone()
			want.Set("Idempotent-Replayed", "true")
			assert.Equal(t, first.Code, replay.Code, name)
			assert.Equal(t, want, replay.Result().Header, name)
		}
	})
}
