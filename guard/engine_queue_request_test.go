package guard_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/ticket"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestACallThatWantsAnotherLeaseJoinsTheQueueOfARedlockAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &redlockQueue{Store: memstore.New(), wake: ticket.NewWake()}
		defer ticket.DropWake(store.wake)
		g, err := guard.New(store)
		require.NoError(t, err)
		var calls sync.WaitGroup
		for _, d := range []time.Duration{time.Second, time.Minute} {
			calls.Go(func() {
				_, err := guard.Acquire(t.Context(), g.With(guard.TTL(d), guard.Wait(d)).Name("x"))
				assert.ErrorIs(t, err, guard.ErrHeld)
			})
			synctest.Wait()
		}
		time.Sleep(time.Second)
		synctest.Wait()
		assert.Equal(t, time.Minute, time.Duration(store.lastTTL.Load()))
		calls.Wait()
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestUnknownOutcomeIsAskedAgainWithTheSameOwner(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		var owners []string
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			owners = append(owners, r.Owner)
			l, err := store.Store.Acquire(ctx, r)
			if len(owners) < 3 {
				return guard.Lease{}, broken() // granted, and the answer was lost
			}
			return l, err
		}
		g := newGuard(t, store)
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
		assert.Len(t, owners, 3)
		assert.Equal(t, owners[0], owners[2])
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
		assert.NotEqual(t, owners[0], owners[3], "a released owner is never used again")
		assert.Len(t, owners[0], 22)
	})
}

// A caller gives up in the moment in which the name becomes free, and tries again at once.
// It once waited for what had been told before: up to the whole lease of the last holder.
func TestWhoTriesAgainAtOnceAsksAnew(t *testing.T) {
	const way = 5 * time.Millisecond // to the store, and back
	for _, late := range []time.Duration{2 * time.Millisecond, 7 * time.Millisecond} {
		bubble(t, func(t *testing.T) {
			store := newFaults()
			store.acquire = func(ctx context.Context, r guard.Request) (l guard.Lease, err error) {
				for range 2 {
					select {
					case <-time.After(way):
					case <-ctx.Done():
						return guard.Lease{}, context.Cause(ctx)
					}
					if l.Owner == "" && err == nil {
						l, err = store.Store.Acquire(ctx, r)
					}
				}
				return l, err
			}
			g := newGuard(t, store)
			l := rival(t, store.Store, "a", 30*time.Second)
			time.AfterFunc(time.Second, func() { _ = store.Store.Release(context.Background(), l) })
			require.ErrorIs(t, guard.Do(t.Context(), g.Name("a").Wait(time.Second+late), nothing), guard.ErrHeld)
			start := time.Now()
			require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
			assert.Less(t, time.Since(start), time.Second)
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

// Whoever stood first in the store's line has died, and the name is free.
func TestADeadWaiterInFrontDoesNotBlockAFreeName(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		l := rival(t, store, "a", time.Minute)
		_, err := store.Acquire(t.Context(), guard.Request{Name: "a", Owner: "deaddeaddeaddeaddead22", TTL: time.Minute, Queue: true})
		require.ErrorIs(t, err, guard.ErrHeld)
		require.NoError(t, store.Release(t.Context(), l))
		start := time.Now()
		require.NoError(t, guard.Do(t.Context(), newGuard(t, store).Name("a"), nothing))
		assert.Less(t, time.Since(start), 3*time.Second)
	})
}

// The refusal of a call that does not wait has no Wake, which does not mean that the store has to be polled.
func TestAWaiterBehindATryQueuesAtTheStoreAtOnce(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := script{start: time.Now(), latency: 10 * time.Millisecond}.store()
		lease := rival(t, store, "a", time.Hour)
		g := newGuard(t, store, guard.Backoff(threeTries.Attempts(1)))
		try, waiter := startCall(t, g.Name("a").Wait(0)), startCall(t, g.Name("a"))
		time.Sleep(time.Second)
		require.NoError(t, store.Release(t.Context(), lease))
		(<-try).is(t, guard.ErrHeld, 10*time.Millisecond)
		(<-waiter).is(t, nil, 1010*time.Millisecond)
	})
}

func TestAReaderEntersWhenTheWriterInFrontGivesUp(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newGuard(t, memstore.New()).Name("a")
		lock, err := guard.Acquire(t.Context(), n.With(guard.Shared()))
		require.NoError(t, err)
		writer, reader := startCall(t, n.Wait(time.Second)), startCall(t, n.With(guard.Shared()))
		(<-writer).is(t, guard.ErrHeld, time.Second)
		(<-reader).is(t, nil, time.Second)
		require.NoError(t, lock.Release())
	})
}

// pooledContext counts the reads of its values. Like a *gin.Context, it belongs to another request after its call.
type pooledContext struct {
	context.Context
	reads atomic.Int32
}

func (p *pooledContext) Value(key any) any {
	p.reads.Add(1)
	return p.Context.Value(key)
}

// A waiter gives up while the answer to its request is on the way, and another one waits behind it.
func TestNoRequestIsBuiltFromACallThatHasReturned(t *testing.T) {
	const trip = 10 * time.Millisecond
	for answer, tc := range map[string]struct {
		retires bool
		wait    time.Duration
	}{
		"a grant":         {wait: trip},
		"a retired owner": {retires: true, wait: 2 * trip},
	} {
		t.Run(answer, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				f := newFaults()
				var retire atomic.Bool
				f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
					defer time.Sleep(trip)
					if retire.Swap(false) {
						assert.NoError(t, f.Store.Release(ctx, guard.Lease{Request: r}))
					}
					return f.Store.Acquire(ctx, r)
				}
				g, held := newGuard(t, f), rival(t, f.Store, "x", time.Minute)
				request, hangUp := context.WithCancel(t.Context())
				pooled := &pooledContext{Context: request}
				go func() {
					assert.ErrorIs(t, guard.Do(pooled, g.Name("x"), nothing), context.Canceled)
					pooled.reads.Store(0)
				}()
				synctest.Wait()

				released := time.Now().Add(5 * trip)
				time.AfterFunc(time.Until(released), func() {
					retire.Store(tc.retires)
					assert.NoError(t, f.Store.Release(t.Context(), held))
					time.Sleep(trip / 2)
					hangUp()
				})
				require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
				assert.Equal(t, tc.wait, time.Since(released), "the wait of the next call")
				require.NoError(t, g.Close(t.Context()))
				assert.Zero(t, pooled.reads.Load())
			})
		})
	}
}
