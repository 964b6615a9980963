package echoguard_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/labstack/echo/v5"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/echoguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// Requests for one order run one after the other. The request's context has the fencing token.
func ExampleNew() {
	locks, _ := guard.New(memstore.New())
	orders := locks.Class("order")
	router := echo.New()
	router.POST("/orders/:id/pay", func(c *echo.Context) error {
		grant, err := fence.Require(c.Request().Context())
		if err != nil {
			return err
		}
		return c.String(http.StatusOK, "under "+grant.Name)
	}, echoguard.New(orders, httpguard.Int("id")))

	w := httptest.NewRecorder()
	router.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/orders/042/pay", nil))
	fmt.Println(w.Code, w.Body)
	// Output: 200 under order/42
}
