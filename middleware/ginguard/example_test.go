package ginguard_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/ginguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// Requests for one order run one after the other. The request's context has the fencing token.
func ExampleNew() {
	locks, _ := guard.New(memstore.New())
	orders := locks.Class("order")
	router := gin.New()
	router.POST("/orders/:id/pay", ginguard.New(orders, httpguard.Int("id")), func(c *gin.Context) {
		grant, _ := fence.Require(c.Request.Context())
		c.String(http.StatusOK, "under %s", grant.Name)
	})

	w := httptest.NewRecorder()
	router.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/orders/042/pay", nil))
	fmt.Println(w.Code, w.Body)
	// Output: 200 under order/42
}

// A transfer holds both of the accounts that its body names.
func ExampleJSON() {
	type Transfer struct{ From, To string }
	locks, _ := guard.New(memstore.New())
	accounts, router := locks.Class("account"), gin.New()
	lock := ginguard.JSON(locks, func(_ *gin.Context, t Transfer) ([]guard.Name, error) {
		return []guard.Name{accounts.Name(t.From), accounts.Name(t.To)}, nil
	})
	router.POST("/transfers", lock, func(c *gin.Context) {
		t := httpguard.Body[Transfer](c.Request.Context())
		c.String(http.StatusCreated, "from %s to %s", t.From, t.To)
	})

	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/transfers", strings.NewReader(`{"from":"2","to":"1"}`))
	r.Header.Set("Content-Type", "application/json")
	router.ServeHTTP(w, r)
	fmt.Println(w.Code, w.Body)
	// Output: 201 from 2 to 1
}

// A payment runs once for each user and Idempotency-Key. The authentication has left the user in the gin.Context.
func ExampleIdempotent() {
	locks, _ := guard.New(memstore.New())
	caller := ginguard.Key(func(c *gin.Context) ([]string, error) { return []string{c.GetString(gin.AuthUserKey)}, nil })
	charges := 0
	router := gin.New()
	router.Use(gin.BasicAuth(gin.Accounts{"ann": "secret"}))
	router.POST("/payments", ginguard.Idempotent(locks.Class("payment"), caller, 24*time.Hour), func(c *gin.Context) {
		charges++
		c.JSON(http.StatusCreated, gin.H{"charge": charges})
	})

	for range 2 {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/payments", nil)
		r.SetBasicAuth("ann", "secret")
		r.Header.Set("Idempotency-Key", "8e03978e")
		router.ServeHTTP(w, r)
		fmt.Println(w.Code, w.Body, w.Header()["Idempotent-Replayed"])
	}
	// Output:
	// 201 {"charge":1} []
	// 201 {"charge":1} [true]
}
