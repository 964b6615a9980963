package redisstore_test

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// stuckHandshake is a hook that holds the first CLIENT MAINT_NOTIFICATIONS until resume is closed.
type stuckHandshake struct {
	met    atomic.Bool
	resume chan struct{}
}

func (h *stuckHandshake) DialHook(next redis.DialHook) redis.DialHook { return next }

func (h *stuckHandshake) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (h *stuckHandshake) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if strings.Contains(cmd.String(), "maint_notifications") && h.met.CompareAndSwap(false, true) {
			<-h.resume
		}
		return next(ctx, cmd)
	}
}

// go-redis holds a read lock during that handshake, and for good if a hook panics in it. Once another connection waits for
// the write lock, the client cannot be copied, which a subscription needs.
func TestACallReturnsWhileTheClientCannotBeCopied(t *testing.T) {
	rdb, hook := redis.NewClient(&redis.Options{Addr: redistest.Start(t).Addr()}), &stuckHandshake{resume: make(chan struct{})}
	t.Cleanup(func() { assert.NoError(t, rdb.Close()) })
	rdb.AddHook(hook)
	g := guardOn(t, newStore(t, rdb))
	var pings sync.WaitGroup
	defer pings.Wait()
	defer close(hook.resume)
	pings.Go(func() { rdb.Ping(t.Context()) })
	eventually(t, "the first handshake is stuck", hook.met.Load)
	pings.Go(func() { rdb.Ping(t.Context()) })
	eventually(t, "the second one waits for the write lock", func() bool {
		stacks := make([]byte, 8<<20)
		return strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), "disableMaintNotificationsUpgrades")
	})

	returned := make(chan error, 1)
	go func() {
		returned <- guard.Do(t.Context(), g.With(guard.Shared()).Name("a"), nothing)
	}()
	select {
	case err := <-returned:
		assert.NoError(t, err)
	case <-time.After(10 * time.Second):
		t.Error("the call has not returned")
	}
}
