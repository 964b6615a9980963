package guard_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

// Every replica calls Lead. One of them runs its function, and another takes over when that one stops.
func ExampleLead() {
	store := memstore.New()
	leaders := make(chan string)
	var replicas sync.WaitGroup
	start := func(replica string) (stop context.CancelFunc) {
		ctx, stop := context.WithCancel(context.Background())
		locks, _ := guard.New(store, guard.Label(replica))
		replicas.Go(func() {
			defer locks.Close(context.Background())
			_ = guard.Lead(ctx, locks.Name("reconciler"), func(ctx context.Context) error {
				leaders <- replica
				<-ctx.Done() // A real leader works until its context ends.
				fmt.Println(replica, "steps down")
				return nil
			})
		})
		return stop
	}

	stopFirst := start("web-1")
	fmt.Println(<-leaders, "leads")
	stopSecond := start("web-2")
	stopFirst()
	fmt.Println(<-leaders, "leads")
	stopSecond()
	replicas.Wait()
	// Output:
	// web-1 leads
	// web-1 steps down
	// web-2 leads
	// web-2 steps down
}

// A call gives up after three attempts to get a lock that another replica holds.
func ExampleWaitBy() {
	store, ctx := memstore.New(), context.Background()
	other, _ := guard.New(store, guard.Label("web-1"))
	lock, _ := guard.Acquire(ctx, other.Name("import"))
	defer lock.Release()

	locks, _ := guard.New(store)
	defer locks.Close(ctx)
	threeAttempts := guard.WaitBy(retry.Constant(10 * time.Millisecond).Attempts(3))
	err := guard.Do(ctx, locks.With(threeAttempts).Name("import"), func(context.Context) error {
		fmt.Println("importing")
		return nil
	})
	if held, ok := errors.AsType[*guard.HeldError](err); ok {
		fmt.Printf("gave up: %s is held by %s\n", held.Name, held.Holder)
	}
	// Output: gave up: import is held by web-1
}

// Each user gets at most one reminder a day, whichever replica comes to send it.
func ExampleOncePer() {
	locks, _ := guard.New(memstore.New())
	reminders := locks.Class("reminder")
	for _, user := range []string{"ann", "bob", "ann"} {
		sent, err := guard.OncePer(context.Background(), reminders.Name(user), 24*time.Hour, func(context.Context) error {
			return nil // Send the reminder here.
		})
		fmt.Println(user, sent, err)
	}
	// Output:
	// ann true <nil>
	// bob true <nil>
	// ann false <nil>
}

// One replica fetches an exchange rate, and for a minute all others get its result.
func ExampleRemember() {
	store := memstore.New()
	for _, replica := range []string{"web-1", "web-2"} {
		locks, _ := guard.New(store)
		rate, err := guard.Remember(context.Background(), locks.Name("rate", "EUR", "USD"), time.Minute, func(context.Context) (float64, error) {
			fmt.Println(replica, "fetches the rate")
			return 1.08, nil
		})
		fmt.Println(replica, "has", rate, err)
	}
	// Output:
	// web-1 fetches the rate
	// web-1 has 1.08 <nil>
	// web-2 has 1.08 <nil>
}
