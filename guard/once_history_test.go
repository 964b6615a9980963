package guard_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/retry"
)

// withEachRunner runs f with a first process that records its runs, and with one that does not.
func withEachRunner(t *testing.T, f func(t *testing.T, link *unlucky, first, second guard.Name)) {
	for _, kind := range []string{"recorded", "unrecorded"} {
		t.Run(kind, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				link := &unlucky{Store: memstore.New()}
				first := newGuard(t, map[string]guard.Store{"recorded": link, "unrecorded": noRecords{link}}[kind])
				defer first.Close(t.Context())
				f(t, link, first.Name("job"), newGuard(t, link.Store).Name("job"))
			})
		})
	}
}

func TestOnlyALivingRunMakesOthersSkipTheNextPeriod(t *testing.T) {
	for _, dies := range []bool{false, true} {
		withEachRunner(t, func(t *testing.T, link *unlucky, first, second guard.Name) {
			go guard.OncePer(t.Context(), first, time.Minute, func(context.Context) error {
				time.Sleep(48 * time.Second)
				link.dead.Store(dies)
				time.Sleep(time.Minute)
				return nil
			})
			time.Sleep(time.Minute)
			assert.Equal(t, dies, ranNow(t, second, time.Minute))
		})
	}
}

func TestAShorterPeriodAppliesAtOnce(t *testing.T) {
	withEachRunner(t, func(t *testing.T, _ *unlucky, first, second guard.Name) {
		require.True(t, ranNow(t, first, 7*24*time.Hour))
		for range 3 {
			assert.False(t, ranNow(t, second, time.Hour))
			time.Sleep(time.Hour)
			assert.True(t, ranNow(t, second, time.Hour))
		}
	})
}

func TestALongerPeriodAppliesAtOnceAndUnlockEndsIt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		n := newGuard(t, store).Name("job")
		require.True(t, ranNow(t, n, time.Hour))
		for range 5 {
			time.Sleep(time.Hour)
			assert.False(t, ranNow(t, n, 24*time.Hour))
		}
		unlock(t, store, "job")
		assert.True(t, ranNow(t, n, 24*time.Hour))
	})
}

func TestAnOutageDoesNotCancelARunWithinItsCoolDown(t *testing.T) {
	withEachRunner(t, func(t *testing.T, link *unlucky, first, _ guard.Name) {
		began := time.Now()
		_, err := guard.OncePer(t.Context(), first, 10*time.Minute, func(ctx context.Context) error {
			link.down.Store(true)
			<-ctx.Done()
			assert.WithinRange(t, time.Now(), began.Add(8*time.Minute+50*time.Second), began.Add(9*time.Minute))
			return nil
		})
		assert.ErrorIs(t, err, guard.ErrLost)
	})
}

func TestADeadGrantThatOutlastsTheCoolDownIsNoRun(t *testing.T) {
	withEachRunner(t, func(t *testing.T, link *unlucky, first, _ guard.Name) {
		rival(t, link, "job", 30*time.Second)
		assert.True(t, ranNow(t, first, 31*time.Second))
	})
}

func TestAnOrdinaryHolderIsNoRun(t *testing.T) {
	withEachRunner(t, func(t *testing.T, _ *unlucky, first, second guard.Name) {
		l, err := guard.Acquire(t.Context(), first)
		require.NoError(t, err)
		defer l.Release()
		for _, n := range []guard.Name{first, second} {
			_, err = guard.OncePer(t.Context(), n, time.Hour, nothing)
			require.ErrorIs(t, err, guard.ErrHeld)
			assert.ErrorContains(t, err, "waited 1m")
		}
	})
}

func TestAJobRunsOverASlowLink(t *testing.T) {
	for _, trip := range []time.Duration{1100 * time.Millisecond, 4 * time.Second} {
		bubble(t, func(t *testing.T) {
			f := newFaults()
			slowly := func(ctx context.Context, l guard.Lease, err error) (guard.Lease, error) {
				select {
				case <-time.After(trip):
					return l, err
				case <-ctx.Done():
					return guard.Lease{}, ctx.Err()
				}
			}
			f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
				l, err := f.Store.Acquire(ctx, r)
				return slowly(ctx, l, err)
			}
			f.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
				l, err := f.Store.Renew(ctx, l)
				return slowly(ctx, l, err)
			}
			assert.True(t, ranNow(t, newGuard(t, f).Name("job"), time.Hour))
		})
	}
}

type graceError time.Duration

func (graceError) Error() string               { return "restart grace" }
func (graceError) Unwrap() error               { return guard.ErrUnavailable }
func (e graceError) RetryAfter() time.Duration { return time.Duration(e) }

func TestAJobWaitsOutARestartGrace(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f, end := newFaults(), time.Now().Add(63*time.Second)
		f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			if left := time.Until(end); left > 0 {
				return guard.Lease{}, graceError(left)
			}
			return f.Store.Acquire(ctx, r)
		}
		assert.True(t, ranNow(t, newGuard(t, f).Name("job"), time.Minute))
	})
}

func TestTheRecordHasTheOutcomeOfTheLastRuns(t *testing.T) {
	bubble(t, func(t *testing.T) {
		events := &recorder{}
		n := newGuard(t, memstore.New(), guard.Label("pod-1"), guard.Observe(events)).Name("job")
		for range 20 {
			require.True(t, ranNow(t, n, time.Hour))
			time.Sleep(time.Hour)
		}
		assert.NotContains(t, events.kinds(), guard.RunFailed)
		assert.Panics(t, func() { guard.OncePer(t.Context(), n, time.Hour, func(context.Context) error { panic("bug") }) })
		time.Sleep(time.Hour)
		guard.OncePer(t.Context(), n, time.Hour, func(ctx context.Context) error {
			assert.ErrorIs(t, guard.Save(ctx, n, time.Hour, 1), guard.ErrInvalid, "it would replace the record")
			time.Sleep(time.Second)
			return errNetwork
		})
		assert.Contains(t, events.kinds(), guard.RunFailed)

		record, _, err := guard.Load[runs.Record](t.Context(), n)
		require.NoError(t, err)
		require.Len(t, record.Runs, 20)
		assert.Equal(t, runs.Failed, record.Runs[1].State)
		assert.Equal(t, runs.Succeeded, record.Runs[2].State)
		stored, err := runs.Record{}.With(record.Last())
		require.NoError(t, err)
		assert.JSONEq(t, `{"holdfast_runs": 1, "runs": [{"state": "failed", "token": 946760400000000, "holder": "pod-1",
			"began": "2000-01-01T21:00:00Z", "ended": "2000-01-01T21:00:01Z", "cool_down_ns": 3240000000000,
			"error": "connection reset by test"}]}`, stored, "other releases read this format")
	})
}

func TestAJobOutlastsAnOutageWhateverTheBackoff(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.mode.Store(refuses)
		time.AfterFunc(time.Second, func() { f.mode.Store(passes) })
		assert.True(t, ranNow(t, newGuard(t, f, guard.Backoff(retry.Constant(time.Minute))).Name("job"), time.Hour))
	})
}

func TestACoolDownThatOneNodeHasKeptDoesNotBlockAJob(t *testing.T) {
	bubble(t, func(t *testing.T) {
		a, b := &unlucky{Store: memstore.New()}, &unlucky{Store: memstore.New()}
		store, err := redlock.New([]guard.Store{a, b, memstore.New()})
		require.NoError(t, err)
		n := newGuard(t, store).Name("job")
		require.True(t, ranNow(t, n, 24*time.Hour))
		for _, down := range []*unlucky{a, b} {
			time.Sleep(time.Hour)
			down.down.Store(true)
			assert.True(t, ranNow(t, n, time.Hour))
			time.Sleep(time.Hour)
			down.down.Store(false)
		}
		time.Sleep(time.Hour)
	})
}
