// This program locks a route of echo 5 and one of echo 4 on the server named by its argument, and fails
// unless the second is refused until the release. .ci/install.sh builds it with redisstore.go.
package main

import (
	"log"
	"net/http"
	"net/http/httptest"
	"os"

	echo4 "github.com/labstack/echo/v4"
	"github.com/labstack/echo/v5"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/echoguard"
	"github.com/holdfast-go/holdfast/middleware/echoguard/echo4guard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func main() {
	second, locks := echo4.New(), connect()
	second.Use(echo4guard.Track(locks))
	second.POST("/orders/:id", func(c echo4.Context) error {
		return c.NoContent(http.StatusCreated)
	}, echo4guard.New(locks, httpguard.Int("id"), httpguard.MaxWait(0)))

	first, locks := echo.New(), connect()
	first.Use(echoguard.Track(locks))
	first.POST("/orders/:id", func(c *echo.Context) error {
		expect(second, http.StatusConflict)
		return c.NoContent(http.StatusCreated)
	}, echoguard.New(locks, httpguard.Int("id")))

	expect(first, http.StatusCreated)
	expect(second, http.StatusCreated)
}

func connect() *guard.Guard {
	store, err := open(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	locks, err := guard.New(store)
	if err != nil {
		log.Fatal(err)
	}
	return locks
}

func expect(router http.Handler, status int) {
	w := httptest.NewRecorder()
	router.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/orders/42", nil))
	if w.Code != status {
		log.Fatalf("status = %d, want %d: %s", w.Code, status, w.Body)
	}
}
