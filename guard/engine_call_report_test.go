package guard_test

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

type slowWaiting struct{ recorder }

func (s *slowWaiting) Event(ctx context.Context, e guard.Event) {
	if e.Kind == guard.Waiting {
		time.Sleep(50 * time.Millisecond) // a log line that took long; or the process was not scheduled
	}
	s.recorder.Event(ctx, e)
}

// Observers hear of no renewal before the work begins. If it never does, nobody waits for that.
func TestACallEndsThoughItsLeaseWasRenewedBeforeItBegan(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, newFaults(), guard.TTL(100*time.Millisecond), guard.Observe(&slowWaiting{}))
		one, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		time.AfterFunc(5*time.Millisecond, func() { _ = one.Release() })
		ctx, cancel := context.WithTimeout(t.Context(), 45*time.Millisecond)
		defer cancel()
		done := make(chan error, 1)
		go func() { done <- guard.Do(ctx, g.Name("a"), nothing) }()
		select {
		case err := <-done:
			t.Log(err)
		case <-time.After(time.Hour):
			t.Error("Do did not return within an hour, though its context had a deadline of 45 ms")
		}
	})
}

func TestALossThatIsFoundAtTheEndIsAnEvent(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := &recorder{}
		g := newGuard(t, newFaults(), guard.TTL(time.Minute), guard.Observe(r))
		err := guard.Do(t.Context(), g.Name("a"), func(context.Context) error {
			guard.Sleep(time.Hour) // the machine; or the process was paused
			return nil
		})
		require.ErrorIs(t, err, guard.ErrLost)
		assert.Contains(t, r.kinds(), guard.Lost)
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestAnOutageCountsAsWaiting(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f, r := newFaults(), &recorder{}
		f.mode.Store(refuses)
		time.AfterFunc(20*time.Second, func() { f.mode.Store(passes) })
		g := newGuard(t, f, guard.Observe(r))
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
		o := r.last(t)
		t.Logf("%s after %v and %d attempts", o.Result, o.Waited, o.Attempts)
		assert.Equal(t, guard.ResultAfterWait, o.Result)
		require.NoError(t, g.Close(t.Context()))
	})
}

type atLost struct {
	recorder
	f func()
}

func (o *atLost) Event(_ context.Context, e guard.Event) {
	if e.Kind == guard.Lost {
		o.f()
	}
}

// In an outage many leases end at the same time. All works are told before the observers.
func TestLossesDoNotWaitForObservers(t *testing.T) {
	var once sync.Once
	for name, f := range map[string]func(){
		"a log line takes 1 ms":      func() { time.Sleep(time.Millisecond) },
		"the first one calls Goexit": func() { once.Do(runtime.Goexit) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				g := newGuard(t, store, guard.TTL(time.Second), guard.Observe(&atLost{f: f}))
				var all sync.WaitGroup
				var mu sync.Mutex
				late, worst := 0, time.Duration(0)
				for i := range 200 {
					all.Go(func() {
						asked := time.Now()
						_ = guard.Do(t.Context(), g.Name("a", string(rune('A'+i))), func(ctx context.Context) error {
							select {
							case <-ctx.Done():
							case <-time.After(time.Minute):
							}
							mu.Lock()
							defer mu.Unlock()
							if over := time.Since(asked.Add(time.Second)); over > 0 { // the store has ended it
								late, worst = late+1, max(worst, over)
							}
							return nil
						})
					})
				}
				time.Sleep(time.Millisecond)
				store.mode.Store(refuses)
				all.Wait()
				store.mode.Store(passes)
				require.NoError(t, g.Close(t.Context()))
				if late > 0 {
					t.Errorf("%d of 200 works went on after their lease, the longest for %v", late, worst)
				}
			})
		})
	}
}

// briefHold ends long before the first renewal, so only the release can show a waiter.
const briefHold = 2 * time.Second

// blockedBy returns Outcome.Blocked of the call that hold makes, while another process calls with the option other.
func blockedBy(t *testing.T, store guard.Store, hold func(*guard.Guard) error, other guard.Option) int {
	t.Helper()
	seen := &recorder{}
	holder, elsewhere := newGuard(t, store, guard.Observe(seen)), newGuard(t, store)
	var calls sync.WaitGroup
	calls.Go(func() { assert.NoError(t, hold(holder)) })
	synctest.Wait()
	calls.Go(func() { _ = guard.Do(t.Context(), elsewhere.With(other).Name("a"), nothing) })
	calls.Wait()
	require.NoError(t, holder.Close(t.Context()))
	return seen.last(t).Blocked
}

func holdBriefly(ctx context.Context, opts ...guard.Option) func(*guard.Guard) error {
	return func(g *guard.Guard) error { return guard.Do(ctx, g.With(opts...).Name("a"), lasting(briefHold)) }
}

func TestTheReleaseShowsWhetherAnotherProcessHasWaited(t *testing.T) {
	for name, row := range map[string]struct {
		other guard.Option
		want  int
	}{
		"a waiter":              {guard.Fair(), 1},
		"a waiter that gave up": {guard.Wait(time.Second), 1},
		"a reader":              {guard.Shared(), 1},
		"a call without a wait": {guard.NoWait(), 0},
	} {
		bubble(t, func(t *testing.T) {
			assert.Equal(t, row.want, blockedBy(t, memstore.New(), holdBriefly(t.Context()), row.other), name)
		})
	}
}

func TestEachVerbLearnsOfAWaiterFromItsRelease(t *testing.T) {
	for name, verb := range map[string]func(context.Context, *guard.Guard) error{
		"Do with Keep": func(ctx context.Context, g *guard.Guard) error { return holdBriefly(ctx, guard.Keep(time.Second))(g) },
		"Do without awaiting the release": func(ctx context.Context, g *guard.Guard) error {
			return holdBriefly(ctx, guard.ReleaseWithin(0))(g)
		},
		"All": func(ctx context.Context, g *guard.Guard) error {
			return guard.All(ctx, []guard.Name{g.Name("a")}, lasting(briefHold))
		},
		"Acquire": func(ctx context.Context, g *guard.Guard) error {
			lock, err := guard.Acquire(ctx, g.Name("a"))
			if err != nil {
				return err
			}
			time.Sleep(briefHold)
			return lock.Release()
		},
		"Remember": func(ctx context.Context, g *guard.Guard) error {
			_, err := guard.Remember(ctx, g.Name("a"), time.Minute, func(ctx context.Context) (int, error) { return 1, lasting(briefHold)(ctx) })
			return err
		},
		"OncePer": func(ctx context.Context, g *guard.Guard) error {
			_, err := guard.OncePer(ctx, g.Name("a"), time.Minute, lasting(briefHold))
			return err
		},
	} {
		bubble(t, func(t *testing.T) {
			hold := func(g *guard.Guard) error { return verb(t.Context(), g) }
			assert.Equal(t, 1, blockedBy(t, memstore.New(), hold, guard.Wait(time.Second)), name)
		})
	}
}

func TestARepeatedReleaseShowsAWaiter(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		store.release = func(ctx context.Context, l guard.Lease) error {
			if store.releases.Load() == 1 {
				return broken()
			}
			return store.Store.Release(ctx, l)
		}
		assert.Equal(t, 1, blockedBy(t, store, holdBriefly(t.Context()), guard.Fair()))
	})
}

func TestAWaiterCountsOnlyForTheHolderThatItWaitedFor(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		require.Equal(t, 1, blockedBy(t, store, holdBriefly(t.Context()), guard.Wait(time.Second)))
		assert.Zero(t, (<-observedCall(t, newGuard(t, store), "later", briefHold)).Blocked)
	})
}

func TestAHolderCountsTheCallsThatItBlocked(t *testing.T) {
	for name, row := range map[string]struct {
		holder, other guard.Option
		elsewhere     bool
		want          int
	}{
		"waiters":                  {guard.Fair(), guard.Fair(), false, 2},
		"waiters that gave up":     {guard.Fair(), guard.Wait(time.Second), false, 2},
		"refused calls":            {guard.Fair(), guard.NoWait(), false, 2},
		"standbys":                 {guard.Fair(), guard.Standby(), false, 0},
		"waiters for a permit":     {guard.AtMost(1), guard.AtMost(1), false, 2},
		"callers refused a permit": {guard.AtMost(1), guard.Wait(time.Second), false, 2},
		"other readers":            {guard.Shared(), guard.Shared(), false, 0},
		"another process":          {guard.Fair(), guard.Fair(), true, 1},
		"another one that gave up": {guard.Fair(), guard.Wait(15 * time.Second), true, 1},
	} {
		bubble(t, func(t *testing.T) {
			store := memstore.New()
			g := newGuard(t, store)
			holder := observedCall(t, g.With(row.holder), "holder", 25*time.Second)
			if row.elsewhere {
				g = newGuard(t, store)
			}
			observedCall(t, g.With(row.other), "second", 0)
			last := observedCall(t, g.With(row.other), "last", 0)
			assert.Equal(t, row.want, (<-holder).Blocked, name)
			assert.Zero(t, (<-last).Blocked, name)
		})
	}
}

type slowEnd struct{ recorder }

func (*slowEnd) End(context.Context, guard.Outcome) { time.Sleep(2 * time.Millisecond) }

// For the race detector: a storage refuses a late write while the lock is given back.
func TestAStaleWriteMayComeWithTheRelease(t *testing.T) {
	g := newGuard(t, newFaults(), guard.Observe(&slowEnd{}))
	for range 20 {
		l, err := guard.Acquire(t.Context(), g.Name("x"))
		require.NoError(t, err)
		ctx := l.Context()
		var late sync.WaitGroup
		late.Go(func() {
			_ = fence.Report(ctx, &fence.StaleError{Name: "x", Presented: fence.From(ctx), Seen: fence.From(ctx) + 1})
		})
		require.NoError(t, l.Release())
		late.Wait()
	}
}
