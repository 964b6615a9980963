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

// A request that is running when the shutdown begins can still take a lock. Without Track it would get
// guard.ErrClosed halfway through its work.
func ExampleTrack() {
	locks, _ := guard.New(memstore.New())
	stock := locks.With(guard.RunToCompletion(time.Minute)).Name("stock")

	started := make(chan struct{})
	mux := http.NewServeMux()
	mux.HandleFunc("POST /checkout", func(w http.ResponseWriter, r *http.Request) {
		close(started)
		<-stock.Closed() // This stands for work during which the shutdown begins.
		if err := guard.Do(r.Context(), stock, func(context.Context) error { return nil }); err != nil {
			httpguard.Error(w, r, err)
			return
		}
		w.WriteHeader(http.StatusCreated)
	})
	server := httptest.NewServer(httpguard.Track(locks)(mux))
	defer server.Close()

	stopped := make(chan error)
	go func() {
		<-started // A service waits for SIGTERM here.
		stopped <- locks.ShutdownWith(context.Background(), server.Config.Shutdown)
	}()

	response, err := http.Post(server.URL+"/checkout", "", http.NoBody)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer response.Body.Close()
	fmt.Println(response.Status)
	fmt.Println("shutdown:", <-stopped)
	// Output:
	// 201 Created
	// shutdown: <nil>
}
