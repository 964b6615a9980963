package guard_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// A program makes one Guard for its store. Its options are the defaults of all locks, and a class can change them.
func ExampleNew() {
	store := memstore.New() // A service uses redisstore.New, or another store that its replicas share.
	locks, err := guard.New(store, guard.TTL(10*time.Second), guard.Wait(5*time.Second))
	if err != nil {
		fmt.Println(err)
		return
	}
	ctx := context.Background()
	defer locks.Close(ctx)

	invoice := locks.Class("invoice", guard.Wait(time.Second)).Name("42")
	err = guard.Do(ctx, invoice, func(context.Context) error {
		fmt.Println("billing under the lock", invoice)
		return nil
	})
	fmt.Println(err)
	// Output:
	// billing under the lock invoice/42
	// <nil>
}

// Shutdown refuses new work, and waits for the work that is running.
func ExampleGuard_Shutdown() {
	locks, _ := guard.New(memstore.New())
	ctx := context.Background()

	started := make(chan struct{})
	go func() {
		name := locks.Name("export")
		_ = guard.Do(ctx, name, func(ctx context.Context) error {
			close(started)
			<-name.Closed() // This export is still running when the shutdown begins.
			fmt.Println("export finished, cancelled:", ctx.Err() != nil)
			return nil
		})
	}()
	<-started

	// Work that takes longer than this is cancelled.
	drain, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	fmt.Println("shutdown:", locks.Shutdown(drain))

	err := guard.Do(ctx, locks.Name("import"), func(context.Context) error { return nil })
	fmt.Println("new work is refused:", errors.Is(err, guard.ErrClosed))
	// Output:
	// export finished, cancelled: false
	// shutdown: <nil>
	// new work is refused: true
}

// ShutdownWith stops the server and the Guard together, so a request that is running gets its answer.
func ExampleGuard_ShutdownWith() {
	locks, _ := guard.New(memstore.New())
	export := locks.Name("export")

	started := make(chan struct{})
	server := httptest.NewServer(httpguard.Track(locks)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := guard.Do(r.Context(), export, func(ctx context.Context) error {
			close(started)
			<-export.Closed() // This export is still running when the shutdown begins.
			return ctx.Err()
		})
		if err != nil {
			httpguard.Error(w, r, err)
		}
	})))
	defer server.Close()

	stopped := make(chan error)
	go func() {
		<-started // A service waits for SIGTERM here.
		drain, cancel := context.WithTimeout(context.Background(), 25*time.Second)
		defer cancel()
		stopped <- locks.ShutdownWith(drain, server.Config.Shutdown) // Config is the *http.Server.
	}()

	response, err := http.Get(server.URL)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer response.Body.Close()
	fmt.Println(response.Status)
	fmt.Println("shutdown:", <-stopped)
	// Output:
	// 200 OK
	// shutdown: <nil>
}

// A consumer tracks each message, so that a shutdown waits for it even while it holds no lock.
func ExampleGuard_Track() {
	locks, _ := guard.New(memstore.New())
	order := locks.Name("order", "42")

	ctx, done, err := locks.Track(context.Background())
	if err != nil {
		fmt.Println(err) // The shutdown has begun, so leave the message in its queue.
		return
	}
	go func() {
		defer done()
		<-order.Closed() // The shutdown begins before this message has reached its lock.
		err := guard.Do(ctx, order, func(context.Context) error { return nil })
		fmt.Println("message handled:", err)
	}()

	fmt.Println("shutdown:", locks.Shutdown(context.Background()))
	// Output:
	// message handled: <nil>
	// shutdown: <nil>
}

// How does a service shut down without leaving locks behind?
func ExampleGuard_Close() {
	locks, _ := guard.New(memstore.New())
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	fmt.Println(locks.Close(ctx))
	fmt.Println(guard.Do(ctx, locks.Name("late"), func(context.Context) error { return nil }))
	// Output:
	// <nil>
	// guard: closed
}
