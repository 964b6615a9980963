package lane

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
)

// dueRenewal returns the renewal of a lease of which a third is over.
func dueRenewal(ttl time.Duration) *Request {
	q := releaseScript.fresh()
	q.Patient = true
	q.Within(time.Now().Add(-ttl/3), time.Now().Add(ttl*2/3))
	return q
}

func TestARenewalEndsThePauseOnlyWhenItsLeaseIsRunningOut(t *testing.T) {
	for name, tc := range map[string]struct{ ttl, trip, checkAfter time.Duration }{
		"at once":            {ttl: 1500 * ms, trip: 2 * ms, checkAfter: 104 * ms},
		"in the last second": {ttl: 2400 * ms, trip: 2 * ms, checkAfter: 570 * ms},
		"in the last third":  {ttl: 9 * time.Second, trip: 2 * ms, checkAfter: 2970 * ms},
		"on a long link":     {ttl: 3 * time.Second, trip: 40 * ms, checkAfter: 400 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, n := networkLane(t, tc.trip, 8, withTLS(redis.Options{}))
				slowDown(t, l, n, time.Second)
				n.forget()
				before, done := n.dials(), ask(t.Context(), l, dueRenewal(tc.ttl).Again(false))
				time.Sleep(tc.checkAfter + tc.trip - ms)
				assert.Equal(t, before, n.dials())
				time.Sleep(2 * ms)
				assert.Equal(t, before+1, n.dials())
				assert.ErrorIs(t, (<-done).err, errStuck)
			})
		})
	}
}

func TestAnUrgentRenewalGetsAConnectionWhileTheCheckHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 1, withTLS(redis.Options{}))
		n.forget()
		n.change(slowed("hello", 30*time.Second))
		keepAsking(t, l, 150*ms)
		n.change(slowed("", 0))
		start := time.Now()
		assert.NoError(t, (<-ask(t.Context(), l, dueRenewal(3*time.Second))).err)
		assert.InDelta(t, time.Second, time.Since(start), float64(50*ms))
	})
}

func TestManyUrgentRenewalsShareAFewDials(t *testing.T) {
	for ttl, dials := range map[time.Duration]int{1500 * ms: 5, 30 * time.Second: 1} {
		synctest.Test(t, func(t *testing.T) {
			l, n := networkLane(t, 2*ms, 1, withTLS(redis.Options{}))
			n.change(paused("", 1500*ms))
			keepAsking(t, l, 150*ms)
			for range 100 {
				q := dueRenewal(ttl)
				q.Within(time.Now().Add(time.Second-ttl), time.Now().Add(time.Second))
				ask(t.Context(), l, q)
				time.Sleep(10 * ms)
			}
			assert.Equal(t, 1+dials, look(l).flying, ttl)
		})
	}
}

func TestARenewalThatHasEndedIsNoLongerUrgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := networkLane(t, 2*ms, 8, withTLS(redis.Options{}))
		ctx, cancel := context.WithCancel(t.Context())
		for _, ttl := range []time.Duration{time.Second, 3 * time.Second} {
			ask(t.Context(), l, dueRenewal(ttl))
			ask(ctx, l, dueRenewal(ttl))
		}
		cancel()
		idle(t, l)

		slowDown(t, l, n, time.Second)
		n.forget()
		took, _ := insist(t, l)
		assert.Greater(t, took, 4*time.Second)
	})
}
