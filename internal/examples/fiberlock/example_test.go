package fiberlock_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/gofiber/fiber/v2"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/fiberlock"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func charge(ctx context.Context) error {
	grant, err := fence.Require(ctx)
	fmt.Println("charged under", grant.Name)
	return err
}

func ExampleNew() {
	locks, err := guard.New(memstore.New())
	if err != nil {
		fmt.Println(err)
		return
	}
	orders := locks.Class("order")
	app := fiber.New()
	app.Post("/orders/:id/pay", fiberlock.New(orders, httpguard.Int("id")), func(c *fiber.Ctx) error {
		if err := charge(c.UserContext()); err != nil {
			return err
		}
		return c.SendString("paid")
	})

	response, err := app.Test(httptest.NewRequestWithContext(context.Background(), http.MethodPost, "/orders/42/pay", http.NoBody), -1)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer response.Body.Close()
	fmt.Println(response.Status)
	// Output:
	// charged under order/42
	// 200 OK
}
