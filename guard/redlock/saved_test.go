package redlock_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// onThreeNodes runs f in a bubble, with a lease of a minute on "x" that all nodes have.
func onThreeNodes(t *testing.T, f func(t *testing.T, nodes []*faults, q guard.Store, l guard.Lease)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Hour) // Unreachable nodes are given up by then.
		nodes, q := newQuorum(t, 3)
		l := take(t, q, "x", "first", time.Minute)
		synctest.Wait()
		f(t, nodes, q, l)
	})
}

// without runs f while n is unreachable.
func without(n *faults, f func()) {
	synctest.Wait()
	n.mode.Store(refuses)
	f()
	synctest.Wait()
	n.mode.Store(passes)
}

func save(t *testing.T, s guard.Store, l guard.Lease, count int64, value string) {
	t.Helper()
	v := guard.Saved{Value: value, Version: guard.Version{Token: l.Token, Count: count}}
	if value != "" {
		v.Keep = 24 * time.Hour
	}
	_, err := s.(guard.Saver).Save(t.Context(), l, v)
	require.NoError(t, err)
}

func load(t *testing.T, s guard.Store, l guard.Lease) string {
	t.Helper()
	l.Name = "x"
	v, err := s.(guard.Saver).Load(t.Context(), l)
	require.NoError(t, err)
	return v.Value
}

func TestASavedValueIsRestoredFromTheLastNodeThatHasIt(t *testing.T) {
	onThreeNodes(t, func(t *testing.T, nodes []*faults, q guard.Store, l guard.Lease) {
		nodes[2].wipe() // It gets the value although it lacks the lease, and answers last.
		nodes[2].before = func(string) { time.Sleep(100 * time.Millisecond) }
		save(t, q, l, 1, "1")
		nodes[0].wipe()
		nodes[1].wipe()
		for _, s := range []guard.Store{q, nodes[0], nodes[1]} {
			assert.Equal(t, "1", load(t, s, guard.Lease{}))
		}
	})
}

func TestAHoldersLoadShutsOutAPartialWriteOfItsPredecessor(t *testing.T) {
	for _, confirmed := range []string{"", "1"} {
		onThreeNodes(t, func(t *testing.T, nodes []*faults, q guard.Store, l guard.Lease) {
			save(t, q, l, 1, confirmed)
			save(t, nodes[2], l, 2, "2")
			time.Sleep(l.TTL)
			without(nodes[2], func() { assert.Equal(t, confirmed, load(t, q, rival(t, q, "x", time.Minute))) })
			assert.Equal(t, confirmed, load(t, q, guard.Lease{}))
		})
	}
}

// The predecessor's write has reached node 1, and will be confirmed when it reaches node 3.
func TestAHoldersLoadWaitsForTheNodesOfItsLease(t *testing.T) {
	onThreeNodes(t, func(t *testing.T, nodes []*faults, q guard.Store, l guard.Lease) {
		save(t, nodes[0], l, 1, "1")
		for _, n := range nodes[:2] {
			require.NoError(t, n.Release(t.Context(), l))
		}
		nodes[0].before = func(string) { time.Sleep(500 * time.Millisecond) }
		assert.Equal(t, "1", load(t, q, rival(t, q, "x", time.Minute)))
	})
}

func TestAFormerHolderSavesNothingOnANodeThatMissedItsRelease(t *testing.T) {
	onThreeNodes(t, func(t *testing.T, nodes []*faults, q guard.Store, l guard.Lease) {
		without(nodes[2], func() { require.NoError(t, q.Release(t.Context(), l)) })
		_, err := q.(guard.Saver).Save(t.Context(), l, guard.Saved{Value: "1", Version: guard.Version{Token: l.Token, Count: 1}, Keep: time.Hour})
		require.ErrorIs(t, err, guard.ErrLost)
		synctest.Wait()
		assert.Empty(t, load(t, q, guard.Lease{}))
	})
}

func TestADeletedValueStaysDeletedWhicheverNodeIsUnreachable(t *testing.T) {
	onThreeNodes(t, func(t *testing.T, nodes []*faults, q guard.Store, l guard.Lease) {
		without(nodes[2], func() { save(t, q, l, 1, "1") })
		without(nodes[0], func() { save(t, q, l, 2, "") })
		time.Sleep(time.Hour)
		without(nodes[1], func() { assert.Empty(t, load(t, q, guard.Lease{})) })
	})
}

func TestAFrozenNodeDelaysOnlyTheFirstSave(t *testing.T) {
	onThreeNodes(t, func(t *testing.T, nodes []*faults, q guard.Store, l guard.Lease) {
		nodes[1].mode.Store(frozen)
		start := time.Now()
		for i := range int64(50) {
			save(t, q, l, i+1, "1")
			assert.Equal(t, "1", load(t, q, l))
		}
		assert.Equal(t, 250*time.Millisecond, time.Since(start))
	})
}

func TestConcurrentLoadsOfOneHolder(t *testing.T) {
	onThreeNodes(t, func(t *testing.T, nodes []*faults, q guard.Store, former guard.Lease) {
		const roundTrip = 100 * time.Millisecond
		for _, n := range nodes {
			n.before = func(string) { time.Sleep(roundTrip) }
		}
		save(t, q, former, 1, "1")
		time.Sleep(former.TTL)
		for _, l := range []guard.Lease{rival(t, q, "x", time.Minute), former} {
			start := time.Now()
			var loads sync.WaitGroup
			for range 50 {
				loads.Go(func() { assert.Equal(t, "1", load(t, q, l)) })
			}
			loads.Wait()
			assert.LessOrEqual(t, time.Since(start), 4*roundTrip)
		}
	})
}

// The holder's seal of "1" has reached only node 2, and the holder has died.
func TestAReaderOutbidsASealThatWasNeverFinished(t *testing.T) {
	onThreeNodes(t, func(t *testing.T, nodes []*faults, q guard.Store, former guard.Lease) {
		save(t, q, former, 1, "1")
		save(t, nodes[2], former, 2, "2")
		time.Sleep(former.TTL)
		without(nodes[2], func() {
			l, saves := rival(t, q, "x", time.Minute), 0
			nodes[0].before = func(request string) {
				if request == "Save" {
					if saves++; saves == 3 { // It follows the check of the lease and the claim.
						nodes[0].mode.Store(refuses)
					}
				}
			}
			_, err := q.(guard.Saver).Load(t.Context(), l)
			require.ErrorIs(t, err, guard.ErrUnavailable)
		})
		nodes[0].mode.Store(passes)
		time.Sleep(23 * time.Hour) // The claim has to last as long as the value.
		without(nodes[1], func() { assert.Equal(t, "2", load(t, q, guard.Lease{})) })
		without(nodes[2], func() { assert.Equal(t, "2", load(t, q, guard.Lease{})) })
	})
}

func TestAHoldersLoadWritesNothingIfAllNodesAgree(t *testing.T) {
	onThreeNodes(t, func(t *testing.T, _ []*faults, q guard.Store, former guard.Lease) {
		save(t, q, former, 1, "1")
		time.Sleep(former.TTL)
		l := rival(t, q, "x", time.Minute)
		synctest.Wait()
		v, err := q.(guard.Saver).Load(t.Context(), l)
		require.NoError(t, err)
		assert.Equal(t, guard.Version{Token: former.Token, Count: 1}, v.Version)
	})
}

func TestAHoldersLoadShutsOutAWriteOnANodeThatFailsMeanwhile(t *testing.T) {
	onThreeNodes(t, func(t *testing.T, nodes []*faults, q guard.Store, former guard.Lease) {
		save(t, q, former, 1, "1")
		save(t, nodes[2], former, 2, "2")
		time.Sleep(former.TTL)
		l := rival(t, q, "x", time.Minute)
		synctest.Wait()
		nodes[2].before = func(request string) {
			if request == "Load" {
				nodes[2].mode.Store(refuses)
			}
		}
		assert.Equal(t, "1", load(t, q, l))
		synctest.Wait()
		nodes[2].before = func(string) {}
		nodes[2].mode.Store(passes)
		assert.Equal(t, "1", load(t, q, guard.Lease{}))
	})
}
