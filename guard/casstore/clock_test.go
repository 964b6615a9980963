package casstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
)

const skew = 5 * time.Second

func TestAClockWithinTheSkewEndsNoLeaseEarly(t *testing.T) {
	for _, dated := range []bool{false, true} {
		bubble(t, func(t *testing.T, s *server) {
			holder := open(t, client{server: s, dated: dated}, casstore.Skew(skew))
			rival := open(t, client{server: s, dated: dated, ahead: skew}, casstore.Skew(skew))
			l := acquire(t, holder, "report")
			time.Sleep(ttl - time.Millisecond)
			_ = refused(t, rival, "report")
			_, err := holder.Renew(t.Context(), l)
			require.NoError(t, err)
			time.Sleep(ttl - time.Millisecond)
			_ = refused(t, rival, "report")
			time.Sleep(time.Millisecond)
			assert.Greater(t, acquire(t, rival, "report").Token, l.Token)
		})
	}
}

func TestAClockBeyondTheSkewEndsALeaseEarlyButKeepsOrder(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		holder := open(t, client{server: s, dated: true}, casstore.Skew(skew))
		first := acquire(t, holder, "report")
		second := use(t, open(t, client{server: s, dated: true, ahead: ttl + skew}, casstore.Skew(skew)), "report")
		assert.Greater(t, second.Token, first.Token)
		assert.Greater(t, acquire(t, holder, "report").Token, second.Token)
	})
}

func TestTheMarginIsNoPartOfTheTimeLeft(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		store := open(t, client{server: s}, casstore.Skew(skew))
		acquire(t, store, "report")
		for _, want := range []time.Duration{ttl, ttl - 4*time.Second, ttl - 8*time.Second, 0} {
			holders, _, err := store.Inspect(t.Context(), "report")
			require.NoError(t, err)
			assert.Equal(t, want, holders[0].RetryIn)
			assert.Equal(t, want, refused(t, store, "report").RetryIn)
			time.Sleep(4 * time.Second)
		}
	})
}

// A watch reports no expiry, so the waiter needs a timer for the margin.
func TestAWaiterGetsADeadHoldersNameAtTheEndOfTheMargin(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		acquire(t, open(t, client{server: s}, casstore.Skew(skew)), "report")
		start := time.Now()
		locks := newGuard(t, open(t, replica{client{server: s}}, casstore.Skew(skew)))
		require.NoError(t, guard.Do(t.Context(), locks.Name("report").Wait(time.Minute), nothing))
		assert.InDelta(t, ttl+skew, time.Since(start), float64(10*time.Millisecond))
	})
}

// follower reads the time from a clock that is ahead of the one that dates the writes.
type follower struct{ client }

func (f follower) Now(ctx context.Context) (time.Time, error) {
	now, err := f.client.Now(ctx)
	return now.Add(skew), err
}

func TestWritesThatDoNotRenewALeaseLeaveItsEndAlone(t *testing.T) {
	for _, b := range []func(*server) casstore.Backend{
		func(s *server) casstore.Backend { return follower{client{server: s, dated: true}} },
		func(s *server) casstore.Backend { return client{server: s, dated: true} },
	} {
		bubble(t, func(t *testing.T, s *server) {
			store := open(t, b(s), casstore.Skew(skew))
			l := acquire(t, store, "report")
			for count := range int64(20) {
				_, err := store.Save(t.Context(), l, guard.Saved{Value: "7", Version: guard.Version{Token: l.Token, Count: count + 1}, Keep: time.Hour})
				require.NoError(t, err)
			}
			assert.Equal(t, ttl, refused(t, store, "report").RetryIn)
		})
	}
}

// dateHeader is the manual's recipe for a clock of whole seconds, on a machine whose own clock is off.
type dateHeader struct {
	client
	off time.Duration
}

func (d dateHeader) Now(context.Context) (time.Time, error) {
	date := time.Now().Truncate(time.Second)
	return date.Add(min(max(time.Since(date)+d.off, 0), time.Second)), nil
}

func TestTwoSecondsCoverTheRecipeForWholeSeconds(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		slow := open(t, dateHeader{client{server: s}, -time.Hour}, casstore.Skew(2*time.Second))
		fast := open(t, dateHeader{client{server: s}, time.Hour}, casstore.Skew(2*time.Second))
		time.Sleep(999 * time.Millisecond)
		acquire(t, slow, "report")
		time.Sleep(ttl - time.Millisecond)
		_ = refused(t, fast, "report")
	})
}

// cache peeks at an item that has the time of an old read.
type cache struct{ client }

func (c cache) Peek(ctx context.Context, key string) (casstore.Item, error) {
	item, err := c.Get(ctx, key)
	item.Now = time.Now().Add(-time.Minute)
	return item, err
}

func TestALeaseDoesNotCountFromTheTimeOfAPeek(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		store := open(t, cache{client{server: s}})
		use(t, store, "report")
		acquire(t, store, "report")
		_ = refused(t, store, "report")
	})
}

func TestWhatAFreeLockCosts(t *testing.T) {
	for _, tc := range []struct {
		dated       bool
		soon, later map[string]int
	}{
		{false, map[string]int{"Get": 1, "Now": 1, "Put": 2}, map[string]int{"Get": 1, "Now": 1, "Put": 2}},
		{true, map[string]int{"Get": 1, "Put": 2}, map[string]int{"Get": 1, "Now": 1, "Put": 2}},
	} {
		bubble(t, func(t *testing.T, s *server) {
			store := open(t, client{server: s, dated: tc.dated})
			use(t, store, "report")
			s.count()
			time.Sleep(59 * time.Second)
			use(t, store, "report")
			assert.Equal(t, tc.soon, s.count())
			time.Sleep(2 * time.Second)
			use(t, store, "report")
			assert.Equal(t, tc.later, s.count())
		})
	}
}

// The estimate is an hour off here, as after a step of the server's clock or a pause of the client's machine.
func TestAWrongEstimateBreaksNeitherExclusionNorOrder(t *testing.T) {
	for _, step := range []time.Duration{time.Hour, -time.Hour} {
		bubble(t, func(t *testing.T, s *server) {
			holder, rival := open(t, client{server: s, dated: true}), open(t, client{server: s, dated: true})
			before := use(t, holder, "report")
			s.locked(func() { s.step = step })
			l := acquire(t, holder, "report")
			assert.Greater(t, l.Token, before.Token)
			time.Sleep(ttl - time.Millisecond)
			_ = refused(t, rival, "report")
			time.Sleep(time.Millisecond + max(-step, 0)) // A clock that is set back lengthens a lease.
			assert.Greater(t, acquire(t, rival, "report").Token, l.Token)
		})
	}
}

// The name's earlier record was deleted, so only the time keeps its tokens in order.
func TestATokenIsNotBelowTheTimeOfTheLastWrite(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		paused, other := open(t, client{server: s, dated: true}), open(t, client{server: s, dated: true})
		use(t, paused, "warm-up")
		s.locked(func() { s.step = time.Hour })
		before := use(t, other, "report")
		s.locked(func() { s.step, s.items = 2*time.Hour, map[string]casstore.Item{} })
		_ = other.Release(t.Context(), guard.Lease{Name: "report", Owner: "gone"}) // It creates a new record.
		assert.Greater(t, acquire(t, paused, "report").Token, before.Token)
	})
}

func TestAnEstimateNeverEndsALease(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		holder, rival := open(t, client{server: s, dated: true}), open(t, client{server: s, dated: true})
		use(t, rival, "other")
		s.locked(func() { s.step = -time.Hour })
		acquire(t, holder, "report")
		_ = refused(t, rival, "report")
	})
}

func TestAStalePeekNeitherGrantsNorRefuses(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		holder, rival := open(t, client{server: s, dated: true}), open(t, replica{client{server: s, dated: true}})
		l := acquire(t, holder, "report")
		_ = refused(t, rival, "report")
		require.NoError(t, holder.Release(t.Context(), l))
		assert.Greater(t, acquire(t, rival, "report").Token, l.Token)
		assert.Equal(t, 2, s.count()["Peek"])
	})
}
