package moving_test

import (
	"context"
	"fmt"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/examples/moving"
)

// docs/moving.md quotes the call for redsync.
func ExampleDo() {
	ctx, id := context.Background(), "42"
	bill := func(context.Context) error { return nil }
	rdb := redis.NewClient(&redis.Options{Addr: "localhost:6379"})
	rs, locker := redsync.New(goredis.NewPool(rdb)), redislock.New(rdb)
	store, _ := redisstore.New(rdb)
	locks, _ := guard.New(store)

	name := locks.Name("invoice", id).Wait(5 * time.Second) // The old lock waits for about as long.
	mutex := rs.NewMutex("invoice:"+id, redsync.WithExpiry(10*time.Second))
	err := moving.Do(ctx, name, moving.Redsync(mutex), bill)
	fmt.Println(err)

	name = locks.Name("invoice", id).Wait(0) // Without options, the old lock does not wait.
	err = moving.Do(ctx, name, moving.Redislock(locker, "invoice:"+id, 10*time.Second, nil), bill)
	fmt.Println(err)
}
