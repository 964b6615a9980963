package guard_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

// What happens when the work fails? Its error comes back; the lock is free again.
func ExampleDo() {
	locks, _ := guard.New(memstore.New())
	err := guard.Do(context.Background(), locks.Name("cleanup"), func(context.Context) error {
		return errors.New("disk full")
	})
	fmt.Println(err)
	// Output: disk full
}

// How is a result returned? With its own type, without a captured variable.
func ExampleValue() {
	locks, _ := guard.New(memstore.New())
	n, err := guard.Value(context.Background(), locks.Name("counter"), func(context.Context) (int, error) { return 42, nil })
	fmt.Println(n, err)
	// Output: 42 <nil>
}

// How does one skip work that somebody else is doing already?
func ExampleTry() {
	locks, _ := guard.New(memstore.New())
	held, _ := guard.Acquire(context.Background(), locks.Name("sync"))
	ran, err := guard.Try(context.Background(), locks.Name("sync"), func(context.Context) error { return nil })
	fmt.Println(ran, err)
	_ = held.Release()
	// Output: false <nil>
}

// What about code that cannot be a closure?
func ExampleAcquire() {
	locks, _ := guard.New(memstore.New())
	held, err := guard.Acquire(context.Background(), locks.Name("import"))
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { fmt.Println("released:", held.Release()) }()
	fmt.Println("alive:", held.Context().Err() == nil, "token:", held.Token() > 0)
	// Output:
	// alive: true token: true
	// released: <nil>
}

// How does deep code make sure that its caller took the lock?
func ExampleHolds() {
	locks, _ := guard.New(memstore.New())
	account := locks.Name("account", "7")
	debit := func(ctx context.Context) error {
		if !guard.Holds(ctx, account) {
			return errors.New("debit without the account's lock")
		}
		return nil
	}
	fmt.Println(debit(context.Background()))
	fmt.Println(guard.Do(context.Background(), account, debit))
	// Output:
	// debit without the account's lock
	// <nil>
}

// How is a method called both by its route, which has taken the lock, and without one?
func ExampleHolds_either() {
	locks, _ := guard.New(memstore.New())
	order := locks.Name("order", "42")
	ship := func(context.Context) error { fmt.Println("shipped"); return nil }
	shipOrder := func(ctx context.Context) error {
		if guard.Holds(ctx, order) {
			return ship(ctx)
		}
		return guard.Do(ctx, order, ship)
	}
	_ = shipOrder(context.Background())
	_ = guard.Do(context.Background(), order, shipOrder)
	// Output:
	// shipped
	// shipped
}

// How is money moved between two accounts? With both locked. All keeps to one order, so transfers
// in both directions do not block each other.
func ExampleAll() {
	locks, _ := guard.New(memstore.New())
	balance := map[string]int{"ann": 100, "bob": 100}
	transfer := func(from, to string, amount int) {
		accounts := []guard.Name{locks.Name("account", from), locks.Name("account", to)}
		_ = guard.All(context.Background(), accounts, func(context.Context) error {
			balance[from] -= amount
			balance[to] += amount
			return nil
		})
	}
	var both sync.WaitGroup
	both.Go(func() { transfer("ann", "bob", 30) })
	both.Go(func() { transfer("bob", "ann", 10) })
	both.Wait()
	fmt.Println(balance)
	// Output: map[ann:80 bob:120]
}

// How do many read a configuration that one writes? Readers share the lock, a writer has it alone.
func ExampleShared() {
	locks, _ := guard.New(memstore.New())
	writing := locks.Class("config")
	reading := writing.With(guard.Shared())

	reader, _ := guard.Acquire(context.Background(), reading.Name("prices"))
	read, _ := guard.Try(context.Background(), reading.Name("prices"), func(context.Context) error { return nil })
	written, _ := guard.Try(context.Background(), writing.Name("prices"), func(context.Context) error { return nil })
	fmt.Println("read:", read, "written:", written)
	_ = reader.Release()
	// Output: read: true written: false
}

// How are there never more than five calls to a partner, from all processes together?
func ExampleAtMost() {
	locks, _ := guard.New(memstore.New())
	quotes := locks.Class("partner", guard.AtMost(5)).Name("quotes")
	for range 5 {
		call, _ := guard.Acquire(context.Background(), quotes)
		defer func() { _ = call.Release() }()
	}
	ran, err := guard.Try(context.Background(), quotes, func(context.Context) error { return nil }) // Do would wait
	fmt.Println(ran, err)
	// Output: false <nil>
}

type parcelID string

// One process books nearly all of an account's payments. How does it save the round trips of each
// lock? By keeping the lock until another process wants it.
func ExampleKeep() {
	locks, _ := guard.New(memstore.New())
	accounts := locks.Class("account", guard.Keep(time.Second))
	booked := 0
	for range 1000 {
		_ = guard.Do(context.Background(), accounts.Name("42"), func(context.Context) error {
			booked++
			return nil
		})
	}
	fmt.Println(booked)
	// Output: 1000
}

// How does a function always run under its lock, and with some retries?
func ExampleWrap() {
	locks, _ := guard.New(memstore.New())
	byID := func(id parcelID) guard.Name { return locks.Name("parcel", string(id)) }
	ship := guard.Wrap(byID, retry.Wrap(retry.Policy(retry.Default).Attempts(3), func(_ context.Context, id parcelID) (string, error) {
		return "shipped " + string(id), nil
	}))
	fmt.Println(ship(context.Background(), "p-1"))
	// Output: shipped p-1 <nil>
}

// How do locks get into the log?
func ExampleLog() {
	logger := slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			switch a.Key {
			case "msg", "lock", "result":
				return a
			}
			return slog.Attr{}
		},
	}))
	store := memstore.New()
	locks, _ := guard.New(store, guard.Observe(guard.Log(logger)))
	others, _ := guard.New(store) // like another process
	held, _ := guard.Acquire(context.Background(), others.Name("stock"))
	_ = guard.Do(context.Background(), locks.Name("stock").Wait(50*time.Millisecond), func(context.Context) error { return nil })
	_ = held.Release()
	// Output: msg="lock not acquired" lock=stock result=timeout
}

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

// Each holder resumes at the offset that the previous one saved.
func ExampleSave() {
	locks, _ := guard.New(memstore.New())
	feed := locks.Name("feed")
	for range 2 {
		err := guard.Do(context.Background(), feed, func(ctx context.Context) error {
			offset, _, err := guard.Load[int](ctx, feed)
			if err != nil {
				return err
			}
			fmt.Println("resuming at", offset)
			return guard.Save(ctx, feed, time.Hour, offset+100)
		})
		if err != nil {
			fmt.Println(err)
		}
	}
	// Output:
	// resuming at 0
	// resuming at 100
}

// Reading a saved value needs no lock.
func ExampleLoad() {
	locks, _ := guard.New(memstore.New())
	ctx, feed := context.Background(), locks.Name("feed")
	fmt.Println(guard.Load[int](ctx, feed))
	if err := guard.Do(ctx, feed, func(ctx context.Context) error { return guard.Save(ctx, feed, time.Hour, 100) }); err != nil {
		fmt.Println(err)
	}
	fmt.Println(guard.Load[int](ctx, feed))
	// Output:
	// 0 false <nil>
	// 100 true <nil>
}
