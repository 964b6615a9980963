package redlock_test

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
)

// alias is another way to the data of a node.
func alias(of *faults, trip time.Duration) *faults {
	return &faults{Store: of.Store, acquire: of.acquire, renew: of.renew, before: func(string) { time.Sleep(trip) }}
}

func TestCheckFailsIfTwoNodesShareTheirKeys(t *testing.T) {
	for _, trip := range []time.Duration{0, 200 * time.Millisecond} {
		for _, third := range []int32{passes, refuses, frozen} {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Hour) // The clean-up gives up.
				a, b := newFaults(), newFaults()
				b.mode.Store(third)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				found := checkerOf(t, a, b, alias(a, trip)).Diagnose(ctx)
				assert.Equal(t, "the nodes are not independent", found[0].Text)
				err := found.Err()
				require.ErrorIs(t, err, guard.ErrUnsupported)
				require.NotErrorIs(t, err, guard.ErrLost)
				assert.Regexp(t, "nodes 1 and 3 share their keys.*independent server.*without a Redlock", err)
			})
		}
	}
}

func TestANodeThatRefusesForAnotherReasonIsNotTakenForADuplicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy := newFaults()
		busy.acquire = func(context.Context, guard.Request) (guard.Lease, error) {
			return guard.Lease{}, &guard.HeldError{Holder: "check"}
		}
		require.NoError(t, checkerOf(t, newFaults(), newFaults(), busy).Check(t.Context()))
	})
}

func TestRepeatedChecksOfIndependentNodesLeaveNoLockAndFewNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newFaults()
		var seen sync.Map
		var names atomic.Int32
		a.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			if _, known := seen.LoadOrStore(r.Name, true); !known {
				names.Add(1)
			}
			return a.Store.Acquire(ctx, r)
		}
		checker := checkerOf(t, a, newFaults(), newFaults())
		for range 100 {
			require.NoError(t, checker.Check(t.Context()))
			synctest.Wait()
		}
		assert.Less(t, names.Load(), int32(50))
		require.NoError(t, a.List(t.Context(), func(s guard.State) bool { return assert.Fail(t, "still held", s.Name) }))
	})
}
