package echoguard_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	echo4 "github.com/labstack/echo/v4"
	echo5 "github.com/labstack/echo/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/echoguard"
	"github.com/holdfast-go/holdfast/middleware/echoguard/echo4guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

type transfer struct {
	From string `json:"from" query:"from"`
	To   string `json:"to"   query:"to"`
}

// transfers returns a router whose route locks both accounts in the bank that the path names.
func (v version) transfers(locks *guard.Guard, order string, h handler) http.Handler {
	names := func(c echoContext, t transfer) ([]guard.Name, error) {
		return []guard.Name{locks.Name(c.Param("bank"), t.From), locks.Name(c.Param("bank"), t.To)}, nil
	}
	lock := layer{
		echo4guard.JSON(locks, func(c echo4.Context, t transfer) ([]guard.Name, error) { return names(context4{c}, t) }),
		echoguard.JSON(locks, func(c *echo5.Context, t transfer) ([]guard.Name, error) { return names(context5{c}, t) }),
	}
	return v.build(app{path: "/:bank/transfers", onRoute: append(chain(locks, order), lock), handler: h})
}

// sendTransfer has the accounts 1 and 2 in its body, and others in its query. The body has no Content-Length.
func sendTransfer(router http.Handler, method, contentType string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, "/acme/transfers?from=3&to=4", strings.NewReader(`{"from":"1","to":"2"}`))
	r.Header, r.ContentLength = http.Header{"User": {"ann"}, "Idempotency-Key": {"k"}, "Content-Type": {contentType}}, -1
	router.ServeHTTP(w, r)
	return w
}

func TestAHandlerUnderJSONHoldsTheNamesAndCanBindTheBody(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for method, order := range map[string]string{http.MethodGet: "", http.MethodPost: manualOrder + " idempotent"} {
			locks := newLocks(t)
			router := v.transfers(locks, order, func(c echoContext) error {
				ctx := c.Request().Context()
				var bound transfer
				assert.NoError(t, c.Bind(&bound))
				assert.Equal(t, transfer{"1", "2"}, bound)
				assert.Equal(t, bound, httpguard.Body[transfer](ctx))
				assert.True(t, guard.Holds(ctx, locks.Name("acme", "1")))
				assert.True(t, guard.Holds(ctx, locks.Name("acme", "2")))
				return c.NoContent(http.StatusCreated)
			})
			assert.Equal(t, http.StatusCreated, sendTransfer(router, method, "application/json; charset=utf-8").Code)
		}
	})
}

func TestARefusalOfJSONFreesTheIdempotencyKey(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		synctest.Test(t, func(t *testing.T) {
			locks, runs := newLocks(t), 0
			router := v.transfers(locks, manualOrder+" idempotent", func(c echoContext) error {
				runs++
				return c.NoContent(http.StatusCreated)
			})
			busy, err := guard.Acquire(t.Context(), locks.Name("acme", "2"))
			require.NoError(t, err)
			assert.Equal(t, http.StatusUnsupportedMediaType, sendTransfer(router, http.MethodPost, "text/plain").Code)
			assert.Equal(t, http.StatusConflict, sendTransfer(router, http.MethodPost, "application/json").Code)
			require.NoError(t, busy.Release())
			for range 2 {
				assert.Equal(t, http.StatusCreated, sendTransfer(router, http.MethodPost, "application/json").Code)
			}
			assert.Equal(t, 1, runs)
			require.NoError(t, locks.Close(t.Context()))
		})
	})
}

func TestJSONAnswersEchosBodyLimitWith413(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		router := v.transfers(newLocks(t), "limit", func(c echoContext) error { return c.NoContent(http.StatusCreated) })
		assert.Equal(t, http.StatusRequestEntityTooLarge, sendTransfer(router, http.MethodPost, "application/json").Code)
	})
}

func TestJSONReturnsTheHandlersErrorUnlessANameWasLost(t *testing.T) {
	onBoth(t, func(t *testing.T, v version) {
		for losesOne, want := range map[bool]int{false: http.StatusPaymentRequired, true: http.StatusInternalServerError} {
			store := memstore.New()
			locks, err := guard.New(store)
			require.NoError(t, err)
			router := v.transfers(locks, manualOrder, func(c echoContext) error {
				if losesOne {
					assert.NoError(t, store.Lose(locks.Name("acme", "1")))
				}
				return c.httpError(http.StatusPaymentRequired)
			})
			assert.Equal(t, want, sendTransfer(router, http.MethodPost, "application/json").Code)
		}
	})
}

func TestJSONPanicsWithoutAFunction(t *testing.T) {
	assert.Panics(t, func() { echoguard.JSON[transfer](newLocks(t), nil) })
	assert.Panics(t, func() { echo4guard.JSON[transfer](newLocks(t), nil) })
}
