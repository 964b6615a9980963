// This program locks a route of gin on the server named by its argument, and fails unless a second
// replica is refused until the release. .ci/install.sh builds it with redisstore.go.
package main

import (
	"log"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/gin-gonic/gin"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/ginguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func main() {
	gin.SetMode(gin.ReleaseMode)
	second := replica(func(*gin.Context) {})
	first := replica(func(*gin.Context) { expect(second, http.StatusConflict) })
	expect(first, http.StatusCreated)
	expect(second, http.StatusCreated)
}

func replica(work gin.HandlerFunc) *gin.Engine {
	store, err := open(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	locks, err := guard.New(store)
	if err != nil {
		log.Fatal(err)
	}
	router := gin.New()
	router.Use(ginguard.Track(locks))
	lock := ginguard.New(locks, httpguard.Int("id"), httpguard.MaxWait(0))
	router.POST("/orders/:id", lock, work, func(c *gin.Context) { c.Status(http.StatusCreated) })
	return router
}

func expect(router *gin.Engine, status int) {
	w := httptest.NewRecorder()
	router.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/orders/42", nil))
	if w.Code != status {
		log.Fatalf("status = %d, want %d: %s", w.Code, status, w.Body)
	}
}
