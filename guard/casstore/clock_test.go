package casstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/guard/job"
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

// RunDue takes a lease whose end moves for a living runner, and would then skip the run.
func TestRunDueDoesNotTakeTheMarginForARenewal(t *testing.T) {
	bubble(t, func(t *testing.T, s *server) {
		died := make(chan struct{})
		dying := client{server: s, before: func(string) error {
			select {
			case <-died:
				return assert.AnError
			default:
				return nil
			}
		}}
		name := func(b casstore.Backend) guard.Name {
			return newGuard(t, open(t, b, casstore.Skew(30*time.Second)), guard.TTL(ttl)).Name("report")
		}
		_, err := job.RunDue(t.Context(), name(client{server: s}), job.Every(time.Hour), func(context.Context, time.Time) error { return nil })
		require.NoError(t, err)
		time.Sleep(time.Hour)
		first := name(dying)
		go job.RunDue(t.Context(), first, job.Every(time.Hour), func(ctx context.Context, _ time.Time) error {
			close(died)
			<-ctx.Done()
			return ctx.Err()
		})
		<-died
		runs := 0
		_, err = job.RunDue(t.Context(), name(client{server: s}), job.Every(time.Hour), func(context.Context, time.Time) error { runs++; return nil })
		require.NoError(t, err)
		assert.Equal(t, 1, runs)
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
			use(t, holder, "report")
			s.locked(func() { s.step = step })
			before := use(t, rival, "report")
			l := acquire(t, holder, "report")
			assert.Greater(t, l.Token, before.Token)
			time.Sleep(ttl - time.Millisecond)
			_ = refused(t, rival, "report")
			time.Sleep(time.Millisecond)
			assert.Greater(t, acquire(t, rival, "report").Token, l.Token)
		})
	}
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
