package ginguard_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gin-gonic/gin"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/ginguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

type transfer struct {
	From string `form:"from" json:"from"`
	To   string `form:"to"   json:"to"`
}

// transfers returns a router whose route locks both accounts in the bank that the path names.
func transfers(locks *guard.Guard, order string, handler gin.HandlerFunc) *gin.Engine {
	lock := ginguard.JSON(locks, func(c *gin.Context, t transfer) ([]guard.Name, error) {
		return []guard.Name{locks.Name(c.Param("bank"), t.From), locks.Name(c.Param("bank"), t.To)}, nil
	})
	router := gin.New()
	router.Any("/:bank/transfers", append(chain(locks, order), lock, handler)...)
	return router
}

// sendTransfer has the accounts 1 and 2 in its body, and others in its query.
func sendTransfer(router http.Handler, method, contentType string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, "/acme/transfers?from=3&to=4", strings.NewReader(`{"from":"1","to":"2"}`))
	r.Header = http.Header{"User": {"ann"}, "Idempotency-Key": {"k"}, "Content-Type": {contentType}}
	router.ServeHTTP(w, r)
	return w
}

func TestAHandlerUnderJSONHoldsTheNamesAndCanBindTheBody(t *testing.T) {
	for _, order := range []string{"", manualOrder + " idempotent"} {
		locks := newLocks(t)
		router := transfers(locks, order, func(c *gin.Context) {
			ctx := c.Request.Context()
			var bound transfer
			assert.NoError(t, c.ShouldBind(&bound))
			assert.Equal(t, transfer{"1", "2"}, bound)
			assert.Equal(t, bound, httpguard.Body[transfer](ctx))
			assert.True(t, guard.Holds(ctx, locks.Name("acme", "1")))
			assert.True(t, guard.Holds(ctx, locks.Name("acme", "2")))
			assert.Equal(t, "3", c.Request.FormValue("from"))
			c.Status(http.StatusCreated)
		})
		assert.Equal(t, http.StatusCreated, sendTransfer(router, http.MethodPost, "application/json; charset=utf-8").Code)
	}
}

func TestShouldBindNeverReadsIDsFromTheQueryUnderJSON(t *testing.T) {
	for _, tc := range []struct{ method, contentType string }{
		{http.MethodPatch, "application/merge-patch+json"},
		{http.MethodPost, "Application/JSON"},
		{http.MethodGet, "application/json"},
	} {
		parsesForm := func(c *gin.Context) { assert.NoError(t, c.Request.ParseForm()) }
		router := transfers(newLocks(t), "", func(c *gin.Context) {
			var bound transfer
			assert.ErrorContains(t, c.ShouldBind(&bound), "multipart handled by MultipartReader", tc)
			assert.Zero(t, bound, tc)
			assert.Equal(t, "3", c.Request.FormValue("from"))
			assert.NoError(t, c.ShouldBindJSON(&bound))
			assert.Equal(t, transfer{"1", "2"}, bound)
			assert.Equal(t, "3", c.Query("from"))
			assert.Equal(t, tc.contentType, c.GetHeader("Content-Type"))
			c.Status(http.StatusCreated)
		})
		assert.Equal(t, http.StatusCreated, sendTransfer(router, tc.method, tc.contentType).Code)

		outer := gin.New()
		outer.NoRoute(parsesForm, gin.WrapH(router))
		assert.Equal(t, http.StatusCreated, sendTransfer(outer, tc.method, tc.contentType).Code)
	}
}

func TestARefusalOfJSONAbortsTheChainAndFreesTheIdempotencyKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, runs := newLocks(t), 0
		router := transfers(locks, manualOrder+" idempotent", func(c *gin.Context) {
			runs++
			c.Status(http.StatusCreated)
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
}

func TestTheLossOfOneNameOfJSONGives500(t *testing.T) {
	store := memstore.New()
	locks, err := guard.New(store)
	require.NoError(t, err)
	router := transfers(locks, manualOrder, func(c *gin.Context) {
		assert.NoError(t, store.Lose(locks.Name("acme", "1")))
		c.Status(http.StatusCreated)
	})
	w := sendTransfer(router, http.MethodPost, "application/json")
	assert.Equal(t, http.StatusInternalServerError, w.Code)
	assert.Contains(t, w.Body.String(), `"code":"lost"`)
}

func TestJSONPanicsWithoutAFunction(t *testing.T) {
	assert.Panics(t, func() { ginguard.JSON[transfer](newLocks(t), nil) })
}
