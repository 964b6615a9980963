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
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

func TestOneOfAFleetLeadsAndTheNextFollowsAtOnce(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var leading, terms atomic.Int32
		var all sync.WaitGroup
		for _, g := range replicas(t, 5, memstore.New()) {
			all.Go(func() {
				assert.Equal(t, errWork, guard.Lead(t.Context(), g.Name("leader"), func(context.Context) error {
					assert.Equal(t, int32(1), leading.Add(1))
					defer leading.Add(-1)
					terms.Add(1)
					time.Sleep(time.Hour)
					return errWork
				}))
			})
		}
		start := time.Now()
		all.Wait()
		assert.Equal(t, int32(5), terms.Load())
		assert.Less(t, time.Since(start), 5*time.Hour+200*time.Millisecond, "50 ms for each change")
	})
}

func TestLeadershipThatWasLostIsSoughtAgain(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		g := newGuard(t, store, guard.NoWait(), guard.MaxHold(time.Minute)) // a new term every minute
		terms := 0
		err := guard.Lead(t.Context(), g.Name("leader"), func(ctx context.Context) error {
			if terms++; terms == 3 {
				return errWork
			}
			<-ctx.Done()
			return context.Cause(ctx)
		})
		assert.Equal(t, errWork, err)
		assert.Equal(t, 3, terms)

		terms = 0
		err = guard.Lead(t.Context(), g.Name("leader"), func(ctx context.Context) error {
			if terms++; terms > 1 {
				return errWork
			}
			<-ctx.Done()
			return guard.ErrInvalid
		})
		require.ErrorIs(t, err, guard.ErrInvalid, "no other term would help")
		assert.Equal(t, 1, terms)
	})
}

// An ErrLost that fn brings from elsewhere is fn's result, and no reason for another term.
func TestLeadReturnsWhatFnReturnsByItself(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New())
		for _, want := range []error{nil, errWork, guard.ErrLost, guard.ErrUnavailable} {
			terms := 0
			err := guard.Lead(t.Context(), g.Name("leader"), func(context.Context) error { terms++; return want })
			assert.Equal(t, want, err)
			assert.Equal(t, 1, terms)
		}
		ctx, cancel := context.WithCancel(t.Context())
		err := guard.Lead(ctx, g.Name("leader"), func(ctx context.Context) error { cancel(); <-ctx.Done(); return nil })
		require.NoError(t, err, "it ended in order")
		require.ErrorIs(t, guard.Lead(ctx, g.Name("leader"), nothing), context.Canceled)
		require.ErrorIs(t, guard.Lead(t.Context(), guard.Name{}, nothing), guard.ErrInvalid)
		require.ErrorIs(t, guard.Lead(t.Context(), g.Name("leader"), nil), guard.ErrInvalid)
		require.NoError(t, g.Close(t.Context()))
		require.ErrorIs(t, guard.Lead(t.Context(), g.Name("leader"), nothing), guard.ErrClosed)
	})
}

func TestLeadOutlivesAnOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		back := time.Now().Add(time.Hour)
		store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			if time.Now().Before(back) {
				return guard.Lease{}, guard.ErrUnavailable
			}
			return store.Store.Acquire(ctx, r)
		}
		require.NoError(t, guard.Lead(t.Context(), newGuard(t, store, guard.Wait(time.Second)).Name("leader"), nothing))
		assert.WithinRange(t, time.Now(), back, back.Add(10*time.Second))
	})
}

// MaxWaiters and Backoff send other calls away at once.
func TestLeadWaitsWhateverTheOptionsSay(t *testing.T) {
	stop := func() retry.Backoff { return retry.Policy(retry.Default).Attempts(1)() }
	for name, option := range map[string]guard.Option{"MaxWaiters": guard.MaxWaiters(1), "Backoff": guard.Backoff(stop)} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				back := time.Now()
				if name == "Backoff" {
					back = back.Add(10 * time.Second)
				}
				store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
					if time.Now().Before(back) && store.acquires.Load() < 1000 {
						return guard.Lease{}, broken()
					}
					return store.Store.Acquire(ctx, r)
				}
				g := newGuard(t, store, option)
				var all sync.WaitGroup
				for range 3 {
					all.Go(func() {
						assert.NoError(t, guard.Lead(t.Context(), g.Name("leader"), func(context.Context) error {
							time.Sleep(time.Second)
							return nil
						}))
					})
				}
				all.Wait()
				assert.Less(t, store.acquires.Load(), int32(200), "it asks without a pause")
			})
		})
	}
}

// A storage refuses the token of a leader that was deposed: it is no leader by its own will.
func TestADeposedLeaderStandsForElectionAgain(t *testing.T) {
	bubble(t, func(t *testing.T) {
		for name, depose := range map[string]func(store *memstore.Store, data *fence.Gate){
			"the release tells": func(store *memstore.Store, data *fence.Gate) {
				held, _, err := store.Inspect(t.Context(), "leader")
				require.NoError(t, err)
				require.NoError(t, store.Break(t.Context(), "leader", held[0].Token))
				require.NoError(t, guard.Do(t.Context(), newGuard(t, store).Name("leader"), data.Raise))
			},
			"the machine slept": func(*memstore.Store, *fence.Gate) { guard.Sleep(time.Minute) },
		} {
			store, data := memstore.New(), &fence.Gate{}
			terms := 0
			err := guard.Lead(t.Context(), newGuard(t, store).Name("leader"), func(ctx context.Context) error {
				if terms++; terms == 2 {
					return data.Raise(ctx)
				}
				depose(store, data)
				return errors.Join(errWork, data.Raise(ctx))
			})
			require.NoError(t, err, name)
			assert.Equal(t, 2, terms, name)
		}
	})
}

// cancelOnEnd is an observer that cancels a context when a call has given its lease back.
type cancelOnEnd struct{ cancel context.CancelFunc }

func (cancelOnEnd) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }
func (cancelOnEnd) Event(context.Context, guard.Event)                      {}
func (o cancelOnEnd) End(context.Context, guard.Outcome)                    { o.cancel() }

func TestLeadReturnsTheErrorOfATermOnlyIfItsContextEndedInThatTerm(t *testing.T) {
	for name, tc := range map[string]struct {
		inTerm bool
		want   error
	}{
		"before fn has returned": {inTerm: true, want: errWork},
		"after fn has returned":  {want: context.Canceled},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				g := newGuard(t, memstore.New(), guard.MaxHold(time.Second), guard.Observe(cancelOnEnd{cancel}))
				err := guard.Lead(ctx, g.Name("leader"), func(term context.Context) error {
					<-term.Done()
					if tc.inTerm {
						cancel()
					}
					return errWork
				})
				assert.ErrorIs(t, err, tc.want)
			})
		})
	}
}

func TestALeaderNoticesALostTermWhateverItsOptions(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, terms := memstore.New(), 0
		g := newGuard(t, store, guard.ReleaseWithin(0), guard.Keep(time.Second))
		assert.NoError(t, guard.Lead(t.Context(), g.Name("x"), func(context.Context) error {
			if terms++; terms > 1 {
				return nil
			}
			unlock(t, store, "x")
			return errWork
		}))
		assert.Equal(t, 2, terms)
	})
}

func TestALeaderIgnoresWaitBy(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store, seen := newFaults(), &recorder{}
		rival(t, store, "a", time.Minute)
		require.NoError(t, guard.Lead(t.Context(), newGuard(t, store, guard.WaitBy(threeTries), guard.Observe(seen)).Name("a"), nothing))
		assert.Len(t, seen.calls, 1, "it kept its position")
	})
}

func TestObserversCanTellTheCallsOfLead(t *testing.T) {
	bubble(t, func(t *testing.T) {
		seen := &recorder{}
		n := newGuard(t, newFaults(), guard.Observe(seen)).Name("leader")
		work := func(context.Context) error { return nil }
		require.NoError(t, guard.Lead(t.Context(), n, work))
		require.NoError(t, guard.Do(t.Context(), n, work))
		require.Len(t, seen.calls, 2)
		assert.True(t, seen.calls[0].Leads)
		assert.False(t, seen.calls[1].Leads)
	})
}
