package guard_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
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
