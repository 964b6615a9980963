package echoguard_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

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

// A transfer holds both of the accounts that its body names.
func ExampleJSON() {
	type Transfer struct{ From, To string }
	locks, _ := guard.New(memstore.New())
	accounts, router := locks.Class("account"), echo.New()
	lock := echoguard.JSON(locks, func(_ *echo.Context, t Transfer) ([]guard.Name, error) {
		return []guard.Name{accounts.Name(t.From), accounts.Name(t.To)}, nil
	})
	router.POST("/transfers", func(c *echo.Context) error {
		t := httpguard.Body[Transfer](c.Request().Context())
		return c.String(http.StatusCreated, "from "+t.From+" to "+t.To)
	}, lock)

	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/transfers", strings.NewReader(`{"from":"2","to":"1"}`))
	r.Header.Set("Content-Type", "application/json")
	router.ServeHTTP(w, r)
	fmt.Println(w.Code, w.Body)
	// Output: 201 from 2 to 1
}
