package guard_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/retry"
)

// deaf is a store that never tells that others want a name.
type deaf struct{ guard.Store }

func (d deaf) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	l, err := d.Store.Acquire(ctx, r)
	if l.Wanted != nil {
		l.Wanted = make(chan struct{})
	}
	return l, err
}

func TestAKeptNameGoesToWhoWantsIt(t *testing.T) {
	for name, c := range map[string]struct {
		layer guard.Layer
		busy  bool
		most  time.Duration
	}{
		"idle":                   {most: 0},
		"used without a pause":   {busy: true, most: 10 * time.Millisecond},
		"idle, nothing told":     {layer: func(s guard.Store) guard.Store { return deaf{s} }, most: time.Second},
		"used, and nothing told": {layer: func(s guard.Store) guard.Store { return deaf{s} }, busy: true, most: 1700 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				a, b := newGuard(t, guard.Stack(store, c.layer), guard.Keep(time.Second)), newGuard(t, store.Store)
				work, stop := rising(t, 10*time.Millisecond), make(chan struct{})
				use(t, a, 4, work)
				var all sync.WaitGroup
				if c.busy {
					all.Go(func() {
						for {
							select {
							case <-stop:
								return
							default:
								use(t, a, 1, work)
							}
						}
					})
					time.Sleep(time.Millisecond)
				}
				start := time.Now()
				use(t, b, 1, func(ctx context.Context) error {
					assert.LessOrEqual(t, time.Since(start), c.most)
					return work(ctx)
				})
				close(stop)
				all.Wait()
				require.NoError(t, a.Close(t.Context()))
			})
		})
	}
}

func TestTryGetsANameThatIsOnlyKept(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		var seen recorder
		a, b := newGuard(t, store, guard.Keep(time.Second)), newGuard(t, store.Store, guard.Observe(&seen))
		use(t, a, 4, nothing)
		ran, err := guard.Try(t.Context(), b.Name("x"), nothing)
		require.NoError(t, err)
		assert.True(t, ran)

		use(t, a, 3, nothing)
		require.NoError(t, guard.Do(t.Context(), a.Name("x"), func(context.Context) error {
			start := time.Now()
			ran, err := guard.Try(t.Context(), b.Name("x"), nothing)
			assert.NoError(t, err)
			assert.False(t, ran)
			assert.LessOrEqual(t, time.Since(start), 20*time.Millisecond)
			return nil
		}))
		assert.Equal(t, guard.ResultRefused, seen.outcomes[1].Result)
		require.NoError(t, errors.Join(a.Close(t.Context()), b.Close(t.Context())))
	})
}

func TestAKeptNameIsNotUsedOnceItsReleaseWasSent(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := distant()
		a, b := newGuard(t, store, guard.Keep(50*time.Millisecond)), newGuard(t, store)
		var inside atomic.Int32
		work := func(context.Context) error {
			assert.Equal(t, int32(1), inside.Add(1))
			time.Sleep(20 * time.Millisecond)
			inside.Add(-1)
			return nil
		}
		use(t, a, 4, work)
		time.Sleep(51 * time.Millisecond) // the release is on its way
		var other sync.WaitGroup
		other.Go(func() { use(t, b, 1, work) })
		use(t, a, 1, work)
		other.Wait()
		require.NoError(t, a.Close(t.Context()))
	})
}

func TestOtherCallsDoNotGetAKeptLease(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a := newGuard(t, store, guard.Keep(time.Second))
		for name, other := range map[string]*guard.Guard{
			"TTL": a.With(guard.TTL(time.Minute)), "Label": a.With(guard.Label("other")), "Fair": a.With(guard.Fair()), "AtMost": a.With(guard.AtMost(2)),
		} {
			use(t, a, 5, nothing)
			before := store.acquires.Load()
			use(t, other, 1, nothing)
			assert.Equal(t, before+1, store.acquires.Load(), name)
		}
		use(t, a, 5, nothing)
		before := store.acquires.Load()
		ran, err := guard.OncePer(t.Context(), a.Name("x"), time.Minute, nothing)
		require.NoError(t, err)
		assert.True(t, ran)
		assert.Equal(t, before+1, store.acquires.Load())
		require.NoError(t, a.Close(t.Context()))
	})
}

// The holder's own token names its grant, in logs and on the lock page.
func TestAKeptNameIsTakenAwayByTheTokenOfItsWork(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a := newGuard(t, store, guard.Keep(time.Second))
		use(t, a, 5, nothing)
		err := guard.Do(t.Context(), a.Name("x"), func(ctx context.Context) error {
			require.NoError(t, store.Store.(guard.Inspector).Break(ctx, "x", fence.From(ctx)))
			return untilDone(ctx)
		})
		require.ErrorIs(t, err, guard.ErrLost)
		require.NoError(t, a.Close(t.Context()))
	})
}

func TestTryAsksAgainAtOnceForANameThatIsOnlyKept(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := distant()
		a := newGuard(t, store, guard.Keep(time.Second))
		b := newGuard(t, store, guard.Backoff(retry.Constant(time.Minute)))
		use(t, a, 4, nothing)
		ran, err := guard.Try(t.Context(), b.Name("x"), nothing)
		require.NoError(t, err)
		assert.True(t, ran)
		require.NoError(t, a.Close(t.Context()))
	})
}

func TestTryOfAKeptNameTakesNoLongerThanItMay(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, far := newFaults(), newFaults()
		far.Store = store.Store
		far.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			time.Sleep(900 * time.Millisecond)
			return far.Store.Acquire(ctx, r)
		}
		a, b := newGuard(t, store, guard.Keep(time.Second)), newGuard(t, far)
		use(t, a, 4, nothing)
		store.mode.Store(frozen) // it cannot give the name up
		start := time.Now()
		ran, err := guard.Try(t.Context(), b.Name("x"), nothing)
		require.NoError(t, err)
		assert.False(t, ran)
		assert.LessOrEqual(t, time.Since(start), time.Second)
		store.mode.Store(passes)
		require.NoError(t, b.Close(t.Context()))
		_ = a.Close(t.Context())
		time.Sleep(time.Minute)
	})
}
