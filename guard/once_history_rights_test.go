package guard_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// noRightError is how a store reports a missing right.
type noRightError struct{}

func (noRightError) Error() string   { return "no permission" }
func (noRightError) Unwrap() error   { return guard.ErrUnavailable }
func (noRightError) Permanent() bool { return true }

// A refusal made a holder ask for a lease without the tag. It renewed that lease while it waited
// for the store to take its claim, and others took the renewals for a run and skipped the job.
func TestNoRefusalOfARecordMakesOthersSkipAJobThatHasNotBegun(t *testing.T) {
	for _, who := range []string{"holder", "other"} {
		for first := range int32(4) {
			for _, count := range []int32{1, 2, 3, 1000} {
				t.Run(fmt.Sprintf("%d requests of the %s after %d", count, who, first), func(t *testing.T) {
					bubble(t, func(t *testing.T) {
						skipBesideABlockedClaim(t, func(process string, request int32) bool {
							return process == who && request > first && request <= first+count
						})
					})
				})
			}
		}
	}
}

// skipBesideABlockedClaim has two processes call a job while the store saves nothing for 15 s.
func skipBesideABlockedClaim(t *testing.T, refused func(process string, request int32) bool) {
	t.Helper()
	store, until := memstore.New(), time.Now().Add(15*time.Second)
	var begun atomic.Pointer[time.Time]
	var calls sync.WaitGroup
	for _, process := range []string{"holder", "other"} {
		locks := newGuard(t, &pickyRecords{Store: store, fail: func(request int32, saves bool) error {
			switch {
			case refused(process, request):
				return noRightError{}
			case saves && time.Now().Before(until):
				return broken()
			}
			return nil
		}}, guard.TTL(10*time.Second))
		calls.Go(func() {
			ran, err := guard.OncePer(t.Context(), locks.Name("job"), 5*time.Second, func(context.Context) error {
				// A caller that cannot read the record may still be waiting when the next period begins.
				if before := begun.Swap(new(time.Now())); before != nil {
					assert.GreaterOrEqual(t, time.Since(*before), 4500*time.Millisecond, "two runs within the cool-down")
				}
				return nil
			})
			assert.NoError(t, err, process)
			assert.True(t, ran || begun.Load() != nil, "the %s has skipped a job that nobody has begun", process)
		})
		time.Sleep(time.Second)
	}
	calls.Wait()
}

func TestARunIsRecordedDespiteASingleRefusal(t *testing.T) {
	for kind, refuse := range map[string]func() error{
		"a refusal": func() error { return noRightError{} },
		"a panic":   func() error { panic("a bug in a hook") },
	} {
		for nth, step := range []string{"load", "claim", "start", "outcome"} {
			t.Run(kind+" of the "+step, func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					assert.Equal(t, runs.Failed, stateAfterARun(t, time.Second, func(request int32, _ bool) error {
						if int(request) == nth+1 {
							return refuse()
						}
						return nil
					}))
				})
			})
		}
	}
}

func TestARunKeepsItsRecordWhenARightComesBack(t *testing.T) {
	bubble(t, func(t *testing.T) {
		back := time.Now().Add(20 * time.Second)
		assert.Equal(t, runs.Failed, stateAfterARun(t, time.Minute, func(request int32, _ bool) error {
			if request > 2 && time.Now().Before(back) {
				return noRightError{}
			}
			return nil
		}))
	})
}

// With only a claim in the record, others would get errors for the whole cool-down.
func TestAnOutcomeWaitsForARightThatWasLostAfterTheClaim(t *testing.T) {
	for kind, failure := range map[string]error{"an outage": broken(), "a refusal": noRightError{}} {
		t.Run(kind, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store, back := memstore.New(), time.Now().Add(time.Second)
				holder := newGuard(t, &pickyRecords{Store: store, fail: func(request int32, _ bool) error {
					if request > 2 && time.Now().Before(back) {
						return failure
					}
					return nil
				}})
				require.True(t, ranNow(t, holder.Name("job"), time.Hour))

				time.Sleep(time.Minute)
				other := newGuard(t, store).Name("job")
				saved, err := guard.LoadSaved(t.Context(), other)
				require.NoError(t, err)
				record, _ := runs.Parse(saved.Value)
				assert.Equal(t, runs.Succeeded, record.Last().State)
				assert.False(t, ranNow(t, other, time.Hour))
			})
		})
	}
}

func TestAJobRunsWithoutTheRightToItsRecord(t *testing.T) {
	for kind, mayLoad := range map[string]bool{"no access": false, "read access": true} {
		t.Run(kind, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := &pickyRecords{Store: memstore.New(), fail: func(_ int32, saves bool) error {
					if saves || !mayLoad {
						return noRightError{}
					}
					return nil
				}}
				other := newGuard(t, store).Name("job")
				ran, err := guard.OncePer(t.Context(), newGuard(t, store).Name("job"), time.Hour, func(context.Context) error {
					assert.False(t, ranNow(t, other, time.Hour))
					return nil
				})
				require.NoError(t, err)
				assert.True(t, ran)
				assert.False(t, ranNow(t, other, time.Hour))
			})
		})
	}
}

// stateAfterARun runs a job that fails after a while, and returns what its record says.
func stateAfterARun(t *testing.T, lasts time.Duration, fail func(request int32, saves bool) error) runs.State {
	t.Helper()
	store, errJob := memstore.New(), errors.New("the job has failed")
	n := newGuard(t, &pickyRecords{Store: store, fail: fail}).Name("job")
	ran, err := guard.OncePer(t.Context(), n, time.Hour, func(context.Context) error {
		time.Sleep(lasts)
		return errJob
	})
	require.ErrorIs(t, err, errJob)
	require.True(t, ran)
	saved, err := guard.LoadSaved(t.Context(), newGuard(t, store).Name("job"))
	require.NoError(t, err)
	record, _ := runs.Parse(saved.Value)
	return record.Last().State
}
