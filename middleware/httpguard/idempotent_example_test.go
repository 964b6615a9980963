package httpguard_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// A client that repeats a payment with the same key gets the first response, and is charged once.
func ExampleIdempotent() {
	locks, _ := guard.New(memstore.New()) // A service uses a store that its replicas share.
	defer locks.Close(context.Background())

	caller := httpguard.Header("X-User-Id") // Your authentication must set this, never the client.
	once := httpguard.Idempotent(locks.Class("payment"), caller, 24*time.Hour)

	charges := 0
	mux := http.NewServeMux()
	mux.Handle("POST /payments", once(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		charges++
		w.WriteHeader(http.StatusCreated)
		fmt.Fprint(w, "charge ", charges)
	})))

	for _, key := range []string{"first", "first", "second"} {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/payments", http.NoBody)
		r.Header.Set("X-User-Id", "ann")
		r.Header.Set("Idempotency-Key", key)
		mux.ServeHTTP(w, r)
		fmt.Println(w.Code, w.Body, "replayed:", w.Header().Get("Idempotent-Replayed") == "true")
	}
	// Output:
	// 201 charge 1 replayed: false
	// 201 charge 1 replayed: true
	// 201 charge 2 replayed: false
}
