package echolock_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/echolock"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func Example() {
	locks, _ := guard.New(memstore.New())
	lock := httpguard.New(locks.Class("order", guard.RunToCompletion(time.Minute)), httpguard.Int("id"))

	e := echo.New()
	e.POST("/orders/:id/pay", func(c echo.Context) error {
		grant, err := fence.Require(c.Request().Context())
		if err != nil {
			return err
		}
		return c.String(http.StatusOK, "under "+grant.Name)
	}, echolock.On(lock))

	w := httptest.NewRecorder()
	e.ServeHTTP(w, httptest.NewRequestWithContext(context.Background(), http.MethodPost, "/orders/042/pay", nil))
	fmt.Println(w.Code, w.Body)
	// Output: 200 under order/42
}
