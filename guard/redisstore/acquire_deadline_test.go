package redisstore_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// blocked is a name that another process holds until the end of t, and a Guard
// behind a proxy.
func blocked(t *testing.T, opts ...guard.Option) (*redistest.Proxy, guard.Name) {
	t.Helper()
	s := redistest.Shared(t)
	name := redistest.Unique(t)
	held, err := guard.Acquire(context.Background(), newGuard(t, s.Client(t)).Name(name))
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, held.Release()) })
	p := redistest.NewProxy(t, s.Addr())
	rdb := p.Client(t)
	require.NoError(t, rdb.Ping(t.Context()).Err()) // On a busy machine, connecting would use up a caller's limit.
	return p, newGuard(t, rdb, opts...).Name(name)
}

func unreached(t *testing.T) func(context.Context) error {
	return func(context.Context) error { t.Error("fn ran"); return nil }
}

func TestADeadlineWhileAnotherHoldsMatchesBoth(t *testing.T) {
	t.Parallel()
	_, name := blocked(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	err := guard.Do(ctx, name, unreached(t))
	for _, err := range []error{err, fmt.Errorf("wrapped: %w", err), errors.Join(errors.New("x"), err)} {
		assert.ErrorIs(t, err, guard.ErrHeld)
		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.NotErrorIs(t, err, guard.ErrUnavailable)
		var held *guard.HeldError
		assert.ErrorAs(t, err, &held)
	}
}

// manualDeadline is a context whose deadline passes when the test closes the channel.
type manualDeadline chan struct{}

func (d manualDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }
func (d manualDeadline) Done() <-chan struct{}       { return d }
func (d manualDeadline) Value(any) any               { return nil }

func (d manualDeadline) Err() error {
	select {
	case <-d:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

// The deadline falls while a waiter's next question is on its way.
func TestADeadlineInMidQuestionStillMatchesBoth(t *testing.T) {
	t.Parallel()
	seen := &recorder{}
	p, name := blocked(t, guard.Observe(seen))
	ctx, done := make(manualDeadline), make(chan error, 1)
	go func() { done <- guard.Do(ctx, name, unreached(t)) }()
	eventually(t, "it waits", func() bool { return len(seen.of(guard.Waiting)) > 0 })
	f := p.HoldReply(redistest.Match{Command: "EVALSHA EVAL", Contains: leaseKey(name.String()), Times: -1})
	defer f.End()
	f.Wait(t, 1)
	close(ctx)
	err := <-done
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.ErrorIs(t, err, guard.ErrHeld)
}

func TestACauseOfCancellationStaysReachable(t *testing.T) {
	t.Parallel()
	seen := &recorder{}
	_, name := blocked(t, guard.Observe(seen))
	cause := errors.New("the client hung up")
	ctx, cancel := context.WithCancelCause(t.Context())
	done := make(chan error, 1)
	go func() { done <- guard.Do(ctx, name, unreached(t)) }()
	eventually(t, "it waits", func() bool { return len(seen.of(guard.Waiting)) > 0 })
	cancel(cause)
	err := <-done
	assert.ErrorIs(t, err, guard.ErrHeld)
	assert.ErrorIs(t, err, cause)
	assert.ErrorIs(t, err, context.Canceled)
}

func TestTheWaitLimitIsNotTheCallersDeadline(t *testing.T) {
	t.Parallel()
	_, name := blocked(t, guard.Wait(time.Second))
	err := guard.Do(t.Context(), name, unreached(t))
	assert.ErrorIs(t, err, guard.ErrHeld)
	assert.NotErrorIs(t, err, context.DeadlineExceeded)
	ran, err := guard.Try(t.Context(), name, unreached(t))
	assert.False(t, ran)
	assert.NoError(t, err)
	v, err := guard.Value(t.Context(), name.Wait(0), func(context.Context) (int, error) { return 7, unreached(t)(nil) })
	assert.Zero(t, v)
	assert.ErrorIs(t, err, guard.ErrHeld)
	assert.NotErrorIs(t, err, context.DeadlineExceeded)
	assert.NotErrorIs(t, err, guard.ErrUnavailable)
}

// Another program may keep every connection of the client busy. That is no
// reason to ignore the caller's cancel.
func TestACancelIsPromptWhenThePoolIsExhausted(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	load(t, s.Client(t))
	rdb := s.Client(t, func(o *redis.Options) { o.PoolSize, o.PipelinePoolSize = 1, -1 })
	g := newGuard(t, rdb)
	for range 3 { // the node is known to answer promptly
		require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
	}
	busy := make(chan error, 1)
	go func() { busy <- rdb.BLPop(context.Background(), 2*time.Second, "never").Err() }()
	admin := s.Client(t)
	eventually(t, "blocked", func() bool {
		return strings.Contains(admin.Info(t.Context(), "clients").Val(), "blocked_clients:1")
	})
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	within(t, time.Second, func() {
		require.ErrorIs(t, guard.Do(ctx, g.Name("x"), unreached(t)), context.DeadlineExceeded)
	})
	require.ErrorIs(t, <-busy, redis.Nil)
	require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
}
