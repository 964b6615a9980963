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
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestNoMishapSkipsOrDoublesAJob(t *testing.T) {
	for _, weeklyBefore := range []bool{false, true} {
		forEachRequest(t, 9, func(t *testing.T, s scene) {
			if weeklyBefore {
				require.True(t, ranNow(t, s.other, 7*24*time.Hour))
				time.Sleep(time.Hour)
			}
			var runs atomic.Int32
			call := func(ctx context.Context, n guard.Name, dead *atomic.Bool) error {
				ran, err := guard.OncePer(ctx, n, time.Hour, func(context.Context) error {
					if !dead.Load() {
						runs.Add(1)
					}
					time.Sleep(4 * time.Second)
					return nil
				})
				assert.False(t, !ran && err == nil && runs.Load() == 0, "(false, nil) before any run began")
				return err
			}
			var first sync.WaitGroup
			first.Go(func() { call(s.ctx, s.ours, &s.dead) })
			time.Sleep(100 * time.Millisecond)
			err := call(t.Context(), s.other, new(atomic.Bool))
			first.Wait()
			time.Sleep(30 * time.Second)
			call(t.Context(), s.other, new(atomic.Bool))
			assert.LessOrEqual(t, runs.Load(), int32(1))
			if !s.kills {
				assert.NoError(t, err)
				assert.Equal(t, int32(1), runs.Load())
			}
		})
	}
}

func TestNoMishapDoublesAJobWhosePeriodHasGrown(t *testing.T) {
	forEachRequest(t, 5, func(t *testing.T, s scene) {
		require.True(t, ranNow(t, s.other, time.Hour))
		time.Sleep(time.Hour)
		ran, _ := guard.OncePer(s.ctx, s.ours, 24*time.Hour, nothing)
		assert.False(t, ran)
		time.Sleep(time.Minute)
		ran, _ = guard.OncePer(t.Context(), s.other, 24*time.Hour, nothing)
		assert.False(t, ran)
	})
}

// outageAfterClaim refuses saves for 3 s after the first one, as a failover does.
type outageAfterClaim struct {
	guard.Store
	guard.Saver
	first time.Time
}

func (s *outageAfterClaim) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	if s.first.IsZero() {
		s.first = time.Now()
	} else if time.Since(s.first) < 3*time.Second {
		return guard.Version{}, guard.ErrUnavailable
	}
	return s.Saver.Save(ctx, l, v)
}

func TestOncePerSkipsARunWhoseOutcomeMetAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := memstore.New()
		work := func(context.Context) error { return nil }
		a := newGuard(t, &outageAfterClaim{Store: mem, Saver: mem})
		ran, err := guard.OncePer(t.Context(), a.Name("j"), time.Hour, work)
		require.NoError(t, err)
		require.True(t, ran)
		time.Sleep(time.Minute)
		ran, err = guard.OncePer(t.Context(), newGuard(t, mem).Name("j"), time.Hour, work)
		require.NoError(t, err)
		require.False(t, ran)
	})
}

func TestAJobRunsThoughADifferentNodeIsAwayEachTime(t *testing.T) {
	bubble(t, func(t *testing.T) {
		nodes := []*faults{newFaults(), newFaults(), newFaults()}
		g, runs := redlockOf(t, nodes...), 0
		job := func(context.Context) error {
			if runs++; runs == 1 {
				awayFor20s(nodes[2])
			}
			return nil
		}
		for range 2 {
			ran, err := guard.OncePer(t.Context(), g.Name("job"), time.Minute, job)
			require.NoError(t, err)
			assert.True(t, ran)
			time.Sleep(time.Minute)
			awayFor20s(nodes[0])
		}
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestAJobThatNobodyCanRunIsAnError(t *testing.T) {
	bubble(t, func(t *testing.T) {
		for _, ttl := range []time.Duration{30 * time.Second, 10 * time.Minute} { // of the others, in a rolling deployment
			store := newFaults()
			rival(t, store, "job", 10*time.Minute) // it died
			ran, err := guard.OncePer(t.Context(), newGuard(t, store, guard.TTL(ttl)).Name("job"), 24*time.Hour, nothing)
			assert.False(t, ran)
			require.ErrorIs(t, err, guard.ErrHeld)
		}
	})
}
