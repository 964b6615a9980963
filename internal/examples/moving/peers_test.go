package moving_test

import (
	"context"
	"testing"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/examples/moving"
)

const pollEvery = 2 * time.Millisecond

// oldConfig is how an old release locks.
type oldConfig struct {
	key   string
	ttl   time.Duration
	tries int
}

// peer is one of the other libraries.
type peer struct {
	name string
	// alone runs work as the old release does, without any code of the recipe.
	alone func(ctx context.Context, rdb *redis.Client, c oldConfig, work func(context.Context) error) error
	// oldLock returns the same lock for the recipe.
	oldLock func(rdb *redis.Client, c oldConfig) moving.OldLock
}

func newMutex(rdb *redis.Client, c oldConfig) *redsync.Mutex {
	return redsync.New(goredis.NewPool(rdb)).NewMutex(c.key,
		redsync.WithExpiry(c.ttl), redsync.WithTries(c.tries), redsync.WithRetryDelay(pollEvery), redsync.WithTimeoutFactor(0.5))
}

func redislockOptions(c oldConfig) *redislock.Options {
	if c.tries == 1 {
		return nil
	}
	return &redislock.Options{RetryStrategy: redislock.LimitRetry(redislock.LinearBackoff(pollEvery), c.tries-1)}
}

var redsyncPeer = peer{
	name: "redsync",
	alone: func(ctx context.Context, rdb *redis.Client, c oldConfig, work func(context.Context) error) error {
		mutex := newMutex(rdb, c)
		if err := mutex.LockContext(ctx); err != nil {
			return err
		}
		defer mutex.UnlockContext(ctx)
		return work(ctx)
	},
	oldLock: func(rdb *redis.Client, c oldConfig) moving.OldLock { return moving.Redsync(newMutex(rdb, c)) },
}

var redislockPeer = peer{
	name: "redislock",
	alone: func(ctx context.Context, rdb *redis.Client, c oldConfig, work func(context.Context) error) error {
		lock, err := redislock.Obtain(ctx, rdb, c.key, c.ttl, redislockOptions(c))
		if err != nil {
			return err
		}
		defer lock.Release(ctx)
		return work(ctx)
	},
	oldLock: func(rdb *redis.Client, c oldConfig) moving.OldLock {
		return moving.Redislock(redislock.New(rdb), c.key, c.ttl, redislockOptions(c))
	},
}

func forEachPeer(t *testing.T, test func(t *testing.T, p peer)) {
	for _, p := range []peer{redsyncPeer, redislockPeer} {
		t.Run(p.name, func(t *testing.T) { test(t, p) })
	}
}

func newGuard(t *testing.T, rdb *redis.Client, opts ...guard.Option) *guard.Guard {
	store, err := redisstore.New(rdb)
	require.NoError(t, err)
	locks, err := guard.New(store, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = locks.Close(context.Background()) })
	return locks
}
