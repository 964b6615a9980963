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
	"github.com/holdfast-go/holdfast/guard/internal/keyspace"
	"github.com/holdfast-go/holdfast/guard/redlock"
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

// located is a node that knows its server.
type located struct {
	*faults
	keyspace.Support
}

func on(server string, n *faults) guard.Store {
	return located{n, keyspace.SupportBy(func(string) keyspace.ID { return keyspace.ID{Server: server} })}
}

func TestTheFirstLockIsRefusedIfASlowerNodeSharesItsKeysAndLeavesNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer settle()
		a, b := newFaults(), newFaults()
		q, err := redlock.New([]guard.Store{on("a", a), on("b", b), on("a", alias(a, 20*time.Millisecond))})
		require.NoError(t, err)
		_, err = q.Acquire(t.Context(), guard.Request{Name: "x", Owner: "owner", TTL: time.Minute})
		require.ErrorIs(t, err, guard.ErrUnsupported)
		require.ErrorContains(t, err, "nodes 1 and 3 share their keys")
		synctest.Sleep(time.Second)
		for _, n := range []*faults{a, b} {
			require.NoError(t, n.List(t.Context(), func(s guard.State) bool { return assert.Fail(t, "still held", s.Name) }))
		}
	})
}

func TestOnlyTheFirstLockWaitsForAFrozenNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer settle()
		silent := newFaults()
		silent.mode.Store(frozen)
		q, err := redlock.New([]guard.Store{on("a", newFaults()), on("b", newFaults()), on("c", silent)})
		require.NoError(t, err)
		began := time.Now()
		take(t, q, "first", "one", time.Minute)
		assert.Equal(t, 50*time.Millisecond, time.Since(began))
		take(t, q, "second", "two", time.Minute)
		assert.Equal(t, 50*time.Millisecond, time.Since(began))
	})
}

func TestTheFirstLockKeepsMostOfAShortDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer settle()
		silent := newFaults()
		silent.mode.Store(frozen)
		q, err := redlock.New([]guard.Store{on("a", newFaults()), on("b", newFaults()), on("c", silent)})
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Millisecond)
		defer cancel()
		began := time.Now()
		_, err = q.Acquire(ctx, guard.Request{Name: "x", Owner: "owner", TTL: time.Minute})
		require.NoError(t, err)
		assert.Equal(t, 4*time.Millisecond, time.Since(began))
	})
}

// The server of the third node gets the first one's address, as a pod can.
func TestANodeThatHasFailedSharesNoKeysWithTheSuccessorOfItsServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer settle()
		var first atomic.Value
		first.Store("a")
		moving := located{newFaults(), keyspace.SupportBy(func(string) keyspace.ID { return keyspace.ID{Server: first.Load().(string)} })}
		third := newFaults()
		q, err := redlock.New([]guard.Store{moving, on("b", newFaults()), on("c", third)})
		require.NoError(t, err)
		take(t, q, "before", "one", time.Minute)
		third.mode.Store(refuses)
		take(t, q, "meanwhile", "two", time.Minute)
		synctest.Wait()
		first.Store("c")
		take(t, q, "after", "three", time.Minute)
	})
}
