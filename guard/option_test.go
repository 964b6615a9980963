package guard_test

import (
	"context"
	"math"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func TestOptionsOutOfRangeAreRefusedByName(t *testing.T) {
	for _, tc := range []struct {
		option string
		p      guard.Option
		ok     bool
	}{
		{"TTL", guard.TTL(-1), false},
		{"TTL", guard.TTL(0), false},
		{"TTL", guard.TTL(99 * time.Millisecond), false},
		{"TTL", guard.TTL(100 * time.Millisecond), true},
		{"TTL", guard.TTL(100*time.Millisecond + 1), false},
		{"TTL", guard.TTL(24 * time.Hour), true},
		{"TTL", guard.TTL(24*time.Hour + time.Millisecond), false},
		{"TTL", guard.TTL(1<<63 - 1), false},
		{"Wait", guard.Wait(0), false},
		{"Wait", guard.Wait(1), true},
		{"Wait", guard.Wait(1<<63 - 1), true},
		{"MaxWaiters", guard.MaxWaiters(0), false},
		{"MaxWaiters", guard.MaxWaiters(1), true},
		{"Backoff", guard.Backoff(nil), false},
		{"WaitBy", guard.WaitBy(nil), false},
		{"MaxHold", guard.MaxHold(0), false},
		{"MaxHold", guard.MaxHold(1<<63 - 1), true},
		{"ReleaseWithin", guard.ReleaseWithin(0), true},
		{"ReleaseWithin", guard.ReleaseWithin(time.Minute), true},
		{"ReleaseWithin", guard.ReleaseWithin(time.Minute + 1), false},
		{"ReleaseWithin", guard.ReleaseWithin(time.Microsecond), false},
		{"Keep", guard.Keep(-1), false},
		{"Keep", guard.Keep(time.Microsecond), false},
		{"Keep", guard.Keep(time.Second + 1), false},
		{"Keep", guard.Keep(time.Second), true},
		{"Label", guard.Label("a\nb"), false},
		{"Label", guard.Label(string(make([]byte, 129))), false},
		{"Label", guard.Label("web-7"), true},
		{"option is nil", nil, false},
	} {
		store := newFaults()
		g, err := guard.New(store, tc.p)
		if tc.ok {
			require.NoError(t, err, tc.option)
			if tc.option != "Wait" { // 1 ns is no time to answer in
				require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing), tc.option)
			}
			continue
		}
		require.ErrorIs(t, err, guard.ErrInvalid, tc.option)
		assert.ErrorContains(t, err, tc.option)
		assert.Zero(t, store.acquires.Load())
	}
	assert.Panics(t, func() { _, _ = guard.New(nil) })
	zero := &guard.Guard{}
	require.ErrorIs(t, zero.Err(), guard.ErrInvalid)
	require.ErrorIs(t, guard.Do(t.Context(), zero.Class("a").Name("b"), nothing), guard.ErrInvalid)
}

func TestClassRefusesWhatItCannotUse(t *testing.T) {
	g := newGuard(t, newFaults())
	for _, label := range []string{"", "a/b", "a{", "a%", "ä", string(make([]byte, 65))} {
		err := g.Class(label).Err()
		require.ErrorIs(t, err, guard.ErrInvalid, "%q", label)
	}
	err := g.Class("order", guard.TTL(0)).Err()
	require.ErrorIs(t, err, guard.ErrInvalid)
	err = g.Class("order", nil).Err()
	require.ErrorIs(t, err, guard.ErrInvalid)
	orders := g.Class("order")
	err = orders.With(guard.Wait(-1)).Err()
	require.ErrorIs(t, err, guard.ErrInvalid)
	quick := orders.With(guard.NoWait())
	assert.Equal(t, "order/42", quick.Name("42").String())
	assert.Equal(t, "order", quick.Label())
}

// The longest duration there is stands for "no limit". Its sum with the time of the
// grant once overflowed, and nothing that this Guard held was renewed any more. In a
// bubble the clock is decades in the past, where no sum overflows.
func TestTheLongestDurationIsNoLimit(t *testing.T) {
	t.Parallel()
	store := newFaults()
	g := newGuard(t, store, guard.TTL(time.Second), guard.MaxHold(math.MaxInt64), guard.Wait(math.MaxInt64))
	ctx, cancel := context.WithDeadline(t.Context(), time.Now().AddDate(290, 0, 0))
	defer cancel()
	require.NoError(t, guard.Do(ctx, g.Name("a"), func(ctx context.Context) error {
		rival := newGuard(t, store).Name("a").Wait(1500 * time.Millisecond)
		require.ErrorIs(t, guard.Do(t.Context(), rival, nothing), guard.ErrHeld)
		return ctx.Err()
	}))
}

// A lease has the label of the call that it was granted to, so others do not take it over.
func TestOthersSeeTheLabelOfTheHolder(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		here, there := newGuard(t, store), newGuard(t, store)
		fast := here.Class("order", guard.Label("payments"))
		slow := here.Class("order", guard.Label("nightly report"))
		one, err := guard.Acquire(t.Context(), fast.Name("1"))
		require.NoError(t, err)
		go func() {
			_ = guard.Do(t.Context(), slow.Name("1"), func(context.Context) error { time.Sleep(time.Hour); return nil })
		}()
		time.Sleep(time.Millisecond)
		require.NoError(t, one.Release())
		time.Sleep(30 * time.Minute)
		err = guard.Do(t.Context(), there.Name("order", "1").Wait(time.Second), nothing)
		t.Log(err)
		var held *guard.HeldError
		if assert.ErrorAs(t, err, &held) {
			assert.Equal(t, "nightly report", held.Holder)
		}
		require.NoError(t, here.Close(t.Context()))
	})
}

func TestAtMostAndShared(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := newFaults()
		a, b := newGuard(t, store, guard.AtMost(5)), newGuard(t, store, guard.AtMost(5))
		alone := newGuard(t, store)
		var mu sync.Mutex
		inside, most := 0, 0
		enter := func(n int) func(context.Context) error {
			return func(ctx context.Context) error {
				assert.Equal(t, n == 5, fence.From(ctx) > 0)
				mu.Lock()
				inside += n
				most = max(most, inside)
				mu.Unlock()
				time.Sleep(time.Second)
				mu.Lock()
				inside -= n
				mu.Unlock()
				return ctx.Err()
			}
		}
		start := time.Now()
		var calls sync.WaitGroup
		for range 20 {
			calls.Go(func() { assert.NoError(t, guard.Do(t.Context(), a.Name("x"), enter(1))) })
			calls.Go(func() { assert.NoError(t, guard.Do(t.Context(), b.Name("x"), enter(1))) })
		}
		calls.Go(func() { assert.NoError(t, guard.Do(t.Context(), alone.Name("x"), enter(5))) })
		calls.Wait()
		assert.Equal(t, 5, most)
		assert.Less(t, time.Since(start), 13*time.Second, "40 by 5, and one alone")
		require.NoError(t, a.Close(t.Context()))
		assert.True(t, free(t, store, "x"))
	})
}

// A call may have its place before it has told its observers for whom it waits. That takes a goroutine
// that is interrupted for some µs, so there are more threads than processors.
func TestAPlaceThatIsFreeAtOnceNeedsNobodyToWaitFor(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16))
	store := memstore.New()
	alone, places := newGuard(t, store), newGuard(t, store, guard.AtMost(2), guard.ReleaseWithin(0), guard.Observe(&counter{}))
	var all sync.WaitGroup
	for _, g := range []*guard.Guard{alone, places, places} {
		all.Go(func() {
			for range tier.Size(50_000) {
				assert.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
			}
		})
	}
	all.Wait()
}

// counter is an observer that keeps nothing.
type counter struct{ n atomic.Int64 }

func (c *counter) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }
func (c *counter) Event(context.Context, guard.Event)                      { c.n.Add(1) }
func (c *counter) End(context.Context, guard.Outcome)                      {}

// The new label replaced the tenant's, so all tenants shared their locks and results.
func TestAClassOfAnotherClassIsRefused(t *testing.T) {
	store := newFaults()
	tenant := newGuard(t, store).Class("acme")
	for _, class := range []*guard.Guard{tenant.Class("report"), tenant.With(guard.NoWait()).Class("report"), tenant.Class("report").Class("report")} {
		require.ErrorIs(t, class.Err(), guard.ErrInvalid)
		require.ErrorContains(t, class.Err(), `Class("report") of the class "acme": classes do not nest; make a tenant a part of the name, or share options by With`)
		require.ErrorIs(t, guard.Do(t.Context(), class.Name("2027-01"), nothing), guard.ErrInvalid)
	}
	assert.Zero(t, store.requests())

	same := tenant.Class("acme", guard.NoWait())
	require.NoError(t, same.Err())
	assert.Equal(t, "acme/42", same.Name("42").String())
	require.NoError(t, newGuard(t, store).With(guard.NoWait()).Class("report").Err())
}

func TestAnErrorQuotesOnlyTheStartOfALongLabel(t *testing.T) {
	g, long := newGuard(t, memstore.New()), strings.Repeat("é", 1<<20)
	for _, err := range []error{g.Class(long).Err(), g.With(guard.Label(long)).Err()} {
		require.ErrorContains(t, err, `"`+long[:100]+`"…`)
		assert.Less(t, len(err.Error()), 300)
	}
}
