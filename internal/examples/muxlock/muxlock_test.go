package muxlock_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/gorilla/mux"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/muxlock"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

func Example() {
	locks, _ := guard.New(memstore.New())
	lock := httpguard.New(locks.Class("order"), httpguard.Int("id"))

	router := mux.NewRouter()
	router.Use(muxlock.PathValues)
	router.Handle("/orders/{id}/pay", lock(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		grant, _ := fence.Require(r.Context())
		fmt.Fprint(w, "under ", grant.Name)
	}))).Methods(http.MethodPost)

	w := httptest.NewRecorder()
	router.ServeHTTP(w, httptest.NewRequestWithContext(context.Background(), http.MethodPost, "/orders/042/pay", nil))
	fmt.Println(w.Code, w.Body)
	// Output: 200 under order/42
}
