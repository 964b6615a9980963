package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
)

// Three independent servers make one store, which works while two of them do.
func Example() {
	var nodes []guard.Store
	for _, addr := range []string{"redis-a:6379", "redis-b:6379", "redis-c:6379"} {
		node, err := redisstore.New(redis.NewClient(&redis.Options{Addr: addr}), redisstore.RestartGrace())
		if err != nil {
			fmt.Println(err)
			return
		}
		nodes = append(nodes, node)
	}
	store, err := redlock.New(nodes)
	if err != nil {
		fmt.Println(err)
		return
	}
	locks, err := guard.New(store)
	if err != nil {
		fmt.Println(err)
		return
	}
	ctx := context.Background()
	defer locks.Close(ctx)

	fmt.Println(guard.Value(ctx, locks.Name("invoice", "42"), func(context.Context) (string, error) {
		return "billed", nil
	}))
}

// A Redlock grants locks while a majority of its nodes is reachable. These nodes are in memory, and
// the example of the package makes them of Redis servers.
func ExampleNew() {
	a, b, c := memstore.New(), memstore.New(), memstore.New()
	store, err := redlock.New([]guard.Store{a, b, c})
	if err != nil {
		fmt.Println(err)
		return
	}
	locks, _ := guard.New(store, guard.Wait(time.Second))
	ctx := context.Background()
	defer locks.Close(ctx)
	bill := func(context.Context) error { return nil }

	a.SetOutage(true)
	fmt.Println("with one node down:", guard.Do(ctx, locks.Name("invoice", "42"), bill))

	b.SetOutage(true)
	err = guard.Do(ctx, locks.Name("invoice", "43"), bill)
	fmt.Println("with two down, the store is unavailable:", errors.Is(err, guard.ErrUnavailable))
	// Output:
	// with one node down: <nil>
	// with two down, the store is unavailable: true
}
