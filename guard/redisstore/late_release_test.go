package redisstore_test

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// answerLoser is a hook that loses the answer to one command, and calls a function before the store can repeat it.
type answerLoser struct{ meanwhile atomic.Pointer[func()] }

func (*answerLoser) DialHook(next redis.DialHook) redis.DialHook { return next }

func (*answerLoser) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (a *answerLoser) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		meanwhile := a.meanwhile.Swap(nil)
		if meanwhile == nil {
			return next(ctx, cmd)
		}
		_ = next(ctx, redis.NewCmd(ctx, cmd.Args()...))
		(*meanwhile)()
		return io.EOF
	}
}

func TestARepeatedReleaseTellsASecondHolderFromASuccessor(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	admin, rdb, loser := s.Client(t), s.Client(t, redistest.Unhurried), &answerLoser{}
	load(t, admin)
	rdb.AddHook(loser)
	store, other := newStore(t, rdb), newStore(t, admin)
	acquireOnEmptyServer := func(t *testing.T, store guard.Store) guard.Lease {
		require.NoError(t, admin.FlushAll(t.Context()).Err())
		l, err := store.Acquire(t.Context(), clienttest.Request())
		require.NoError(t, err)
		return l
	}

	t.Run("a second holder", func(t *testing.T) {
		l := acquireOnEmptyServer(t, store)
		acquireOnEmptyServer(t, other)
		time.Sleep(time.Second) // Both work for this long.
		loser.meanwhile.Store(new(func() {}))
		var lost *guard.LostError
		require.ErrorAs(t, store.Release(t.Context(), l), &lost)
		require.Equal(t, guard.LostTaken, lost.Reason)
	})
	t.Run("a successor", func(t *testing.T) {
		l, followed := acquireOnEmptyServer(t, store), make(chan error, 1)
		loser.meanwhile.Store(new(func() {
			_, err := other.Acquire(t.Context(), clienttest.Request())
			followed <- err
		}))
		require.NoError(t, store.Release(t.Context(), l))
		require.NoError(t, <-followed)
	})
	t.Run("its own cool-down", func(t *testing.T) {
		l := acquireOnEmptyServer(t, store)
		time.Sleep(100 * time.Millisecond) // The cool-down has the age of its lease.
		l.Rest = time.Minute
		loser.meanwhile.Store(new(func() {}))
		require.NoError(t, store.Release(t.Context(), l))
	})
}
