package echoguard_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/labstack/echo/v5"
	"github.com/labstack/echo/v5/middleware"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/echoguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func newRouter(locks *guard.Guard, authenticate echo.MiddlewareFunc) *echo.Echo {
	router := echo.New()
	router.HTTPErrorHandler = answerError
	router.Use(middleware.RequestLogger(), middleware.Gzip(), echoguard.Track(locks), middleware.Recover())
	router.Use(authenticate)

	caller := echoguard.Key(func(c *echo.Context) ([]string, error) {
		name, err := echo.ContextGet[string](c, "user")
		return []string{name}, err
	})
	once := echoguard.Idempotent(locks.Class("payment"), caller, 24*time.Hour)
	lock := echoguard.New(locks.Class("order"), httpguard.Int("id"))
	router.POST("/orders/:id/pay", pay, once, lock)
	return router
}

func pay(c *echo.Context) error {
	if err := charge(c.Request().Context(), c.QueryParam("card")); err != nil {
		return err
	}
	return c.JSON(http.StatusCreated, map[string]bool{"paid": true})
}

// answerError translates the program's errors. echo's default leaves a committed response alone.
func answerError(c *echo.Context, err error) {
	if errors.Is(err, errExpired) {
		err = echo.NewHTTPError(http.StatusPaymentRequired, "card expired")
	}
	echo.DefaultHTTPErrorHandler(false)(c, err)
}

var errExpired = errors.New("the card has expired")

// charge stands for the call of a payment provider.
func charge(ctx context.Context, card string) error {
	fmt.Println("charging")
	if card == "expired" {
		return errExpired
	}
	return context.Cause(ctx)
}

// An order is paid under a lock, once for each user and Idempotency-Key. The answer to an error is replayed too.
func Example() {
	locks, _ := guard.New(memstore.New())
	router := newRouter(locks, func(next echo.HandlerFunc) echo.HandlerFunc {
		return func(c *echo.Context) error {
			c.Set("user", "ann")
			return next(c)
		}
	})
	router.Logger = slog.New(slog.DiscardHandler)

	for _, card := range []string{"expired", "expired", "valid", "valid"} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/orders/42/pay?card="+card, nil)
		r.Header.Set("Idempotency-Key", "pay-with-"+card)
		router.ServeHTTP(w, r)
		fmt.Print(w.Code, w.Header()["Idempotent-Replayed"], " ", w.Body)
	}
	// Output:
	// charging
	// 402 [] {"message":"card expired"}
	// 402 [true] {"message":"card expired"}
	// charging
	// 201 [] {"paid":true}
	// 201 [true] {"paid":true}
}
