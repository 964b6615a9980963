package idempotency_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/idempotency"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// A delivery that arrives twice is handled once.
func ExampleWebhook() {
	locks, _ := guard.New(memstore.New())
	defer locks.Close(context.Background())
	mux := http.NewServeMux()
	handleEvent := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { fmt.Println("handling the event") })
	verifySignature := func(next http.Handler) http.Handler { return next } // A real one restores the body after reading it.

	sender := idempotency.Webhook("github", "X-GitHub-Delivery")
	once := httpguard.Idempotent(locks.Class("webhook"), sender, 7*24*time.Hour, idempotency.RerunFailures())
	mux.Handle("POST /hooks/github", verifySignature(once(handleEvent)))

	for range 2 {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(context.Background(), http.MethodPost, "/hooks/github", http.NoBody)
		r.Header.Add("X-Github-Delivery", "72d3162e")
		mux.ServeHTTP(w, r)
		fmt.Println(w.Code)
	}
	// Output:
	// handling the event
	// 200
	// 200
}

// A duplicate that arrives during the first request gets the same response.
func ExampleSameRequest() {
	locks, _ := guard.New(memstore.New())
	defer locks.Close(context.Background())
	mux := http.NewServeMux()
	caller := httpguard.Header("X-User-Id")
	payHandler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Println("charging the card")
		time.Sleep(50 * time.Millisecond)
		w.WriteHeader(http.StatusCreated)
	})

	duplicates := locks.Class("duplicate")
	wait := httpguard.New(duplicates, idempotency.SameRequest(caller), httpguard.MaxWait(10*time.Second))
	once := httpguard.Idempotent(locks.Class("payment"), caller, 24*time.Hour)
	mux.Handle("POST /payments", wait(once(payHandler)))

	statuses := make(chan int)
	for range 2 {
		go func() {
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(context.Background(), http.MethodPost, "/payments", http.NoBody)
			r.Header = http.Header{"X-User-Id": {"ann"}, "Idempotency-Key": {"8e03978e"}}
			mux.ServeHTTP(w, r)
			statuses <- w.Code
		}()
	}
	fmt.Println(<-statuses, <-statuses)
	// Output:
	// charging the card
	// 201 201
}
