package redlock_test

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

func TestAnAcquireFollowsTheReleaseOfItsNameAndHoldsUpNoOtherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, q := newRecorders(t)
		nodes[2].delay("release a", soon)
		began := time.Now()
		takeAndRelease(t, q)
		take(t, q, "x", "b", time.Minute)
		take(t, q, "another name", "c", time.Minute)
		assert.Zero(t, time.Since(began))
		time.Sleep(time.Second)
		assert.Equal(t, []string{"acquire a", "acquire c", "release a", "acquire b"}, nodes[2].takeLog())
	})
}

func TestAnAcquireFollowsTheReleaseThatUndoesARound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, q := newRecorders(t)
		var rivals []guard.Lease
		for _, n := range nodes[:2] {
			rivals = append(rivals, rival(t, n.Store, "x", time.Minute))
			n.delay("acquire a", time.Millisecond)
		}
		nodes[2].delay("release a", moment)
		_, err := q.Acquire(t.Context(), guard.Request{Name: "x", Owner: "a", Label: "a", TTL: time.Minute})
		require.ErrorIs(t, err, guard.ErrHeld)
		require.NoError(t, nodes[0].Store.Release(t.Context(), rivals[0]))

		take(t, q, "x", "b", time.Minute) // It needs the third node.
		assert.Equal(t, []string{"acquire a", "release a", "acquire b"}, nodes[2].takeLog())
		time.Sleep(time.Second)
	})
}

func TestARenewalAndAReleaseFollowTheirOwnAcquire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, q := newRecorders(t)
		nodes[2].delay("acquire", moment)
		_, err := q.Renew(t.Context(), take(t, q, "x", "a", time.Minute))
		require.NoError(t, err)
		time.Sleep(time.Second)
		assert.Equal(t, []string{"acquire a", "renew a"}, nodes[2].takeLog())

		l := take(t, q, "y", "b", time.Minute)
		synctest.Wait()
		require.NoError(t, q.Release(t.Context(), l))
		time.Sleep(time.Second)
		assert.Equal(t, []string{"acquire b", "release b"}, nodes[2].takeLog())
	})
}

// A Break that overtook the acquire left the lease on that node, and one that overtook the release found a lease to end.
func TestABreakFollowsTheEarlierRequestsForItsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, q := newRecorders(t)
		inspector, _ := guard.As[guard.Inspector](q)
		nodes[2].delay("acquire a", moment)
		l := take(t, q, "x", "a", time.Minute)
		require.NoError(t, inspector.Break(t.Context(), "x", l.Token))
		time.Sleep(time.Second)
		assert.True(t, free(t, nodes[2].Store, "x"))

		nodes[2].delay("release b", moment)
		l = take(t, q, "y", "b", time.Minute)
		synctest.Wait()
		require.NoError(t, q.Release(t.Context(), l))
		assert.ErrorIs(t, inspector.Break(t.Context(), "y", l.Token), guard.ErrLost)
		time.Sleep(time.Second)
	})
}

func TestAReleaseDoesNotWaitForTheAcquireOfAnotherOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, q := newRecorders(t)
		l := take(t, q, "x", "a", time.Minute)
		for _, n := range nodes {
			n.delay("acquire b", soon)
		}
		go func() {
			_, err := q.Acquire(t.Context(), guard.Request{Name: "x", Owner: "b", Label: "b", TTL: time.Minute})
			assert.NoError(t, err)
		}()
		synctest.Wait()
		began := time.Now()
		require.NoError(t, q.Release(t.Context(), l))
		assert.Zero(t, time.Since(began))
		time.Sleep(time.Second)
	})
}

func TestAnAcquireWaitsForAReleaseOnlyAsLongAsTheNodeUsuallyTakes(t *testing.T) {
	for ttl, wait := range map[time.Duration]time.Duration{
		time.Minute:            50 * time.Millisecond,
		320 * time.Millisecond: 20 * time.Millisecond, // That is a quarter of the node limit.
	} {
		synctest.Test(t, func(t *testing.T) {
			nodes, q := newRecorders(t)
			nodes[2].delay("release a", 500*time.Millisecond)
			takeAndRelease(t, q)
			take(t, q, "x", "b", ttl)
			time.Sleep(wait - time.Microsecond)
			assert.Equal(t, []string{"acquire a"}, nodes[2].takeLog())
			time.Sleep(2 * time.Microsecond)
			assert.Equal(t, []string{"acquire b in vain"}, nodes[2].takeLog())
			time.Sleep(time.Second)
		})
	}
}

func TestALoopOnOneNamePilesNothingUpOnASlowNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pairs = 1000
		nodes, q := newRecorders(t)
		nodes[2].delay("acquire", soon/2)
		nodes[2].delay("release", soon/2)
		for i := range pairs {
			l := take(t, q, "x", fmt.Sprint(i), time.Minute)
			time.Sleep(soon / 100)
			require.NoError(t, q.Release(t.Context(), l))
			if i%37 == 0 {
				assert.Less(t, goroutinesInBubble(), 10)
			}
		}
		time.Sleep(time.Second)
		log := nodes[2].takeLog()
		assert.NotContains(t, fmt.Sprint(log), "in vain")
		assert.InDelta(t, 2*pairs/100, len(log), 2, "the node takes part as often as it can")
		assert.True(t, free(t, nodes[2].Store, "x"))
	})
}

func goroutinesInBubble() int {
	synctest.Wait()
	stacks := make([]byte, 1<<20)
	return bytes.Count(stacks[:runtime.Stack(stacks, true)], []byte("synctest bubble"))
}

// Only a confirmed release without a cool-down may spare a node the lease.
func TestAWaitingAcquireIsSentIfItsReleaseNeedsTheNode(t *testing.T) {
	for name, prepare := range map[string]func(*guard.Lease, []*recorder){
		"another node fails": func(_ *guard.Lease, nodes []*recorder) { nodes[0].fail("release b") },
		"a cool-down":        func(l *guard.Lease, _ []*recorder) { l.Rest = 500 * time.Millisecond },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, q := newRecorders(t)
				nodes[2].delay("release a", soon)
				takeAndRelease(t, q)
				l := take(t, q, "x", "b", time.Minute)
				prepare(&l, nodes)
				require.NoError(t, q.Release(t.Context(), l))
				time.Sleep(2 * soon)
				assert.Equal(t, []string{"acquire a", "release a", "acquire b", "release b"}, nodes[2].takeLog())
				nodes[0].fail("")
				time.Sleep(time.Second)
			})
		})
	}
}

// A waiter in the queue asks repeatedly under one owner, too.
func TestAWithdrawnAcquireLeavesTheEarlierOneOfItsOwnerToBeReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, q := newRecorders(t)
		take(t, q, "x", "a", time.Minute)
		synctest.Wait()
		nodes[2].delay("release b", soon)
		require.NoError(t, q.Release(t.Context(), guard.Lease{Name: "x", Owner: "b", Label: "b", TTL: time.Minute}))
		require.NoError(t, q.Release(t.Context(), take(t, q, "x", "a", time.Minute)))
		time.Sleep(time.Second)
		assert.Equal(t, []string{"acquire a", "release a", "release b"}, nodes[2].takeLog())
	})
}

func TestAReleaseThatCannotWaitForItsAcquireMakesTheNodeRefuseIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, q := newRecorders(t)
		nodes[2].delay("acquire", 500*time.Millisecond)
		takeAndRelease(t, q)
		time.Sleep(time.Second)
		assert.Equal(t, []string{"release a", "acquire a in vain"}, nodes[2].takeLog())
	})
}

// lostReasons loses l on the first two nodes, and returns why a Save, a renewal and a release fail.
// The third node answers first.
func lostReasons(t *testing.T, nodes []*recorder, q guard.Store, l guard.Lease, meanwhile func()) (reasons []string) {
	t.Helper()
	synctest.Wait()
	for _, n := range nodes[:2] {
		require.NoError(t, n.Store.Release(t.Context(), l))
		for _, verb := range []string{"save", "renew", "release"} {
			n.delay(verb, 100*time.Millisecond)
		}
	}
	meanwhile()
	time.Sleep(60 * time.Millisecond) // No acquire is held back any more.
	_, saveErr := q.(guard.Saver).Save(t.Context(), l, guard.Saved{})
	_, renewErr := q.Renew(t.Context(), l)
	for _, err := range []error{saveErr, renewErr, q.Release(t.Context(), l)} {
		var lost *guard.LostError
		require.ErrorAs(t, err, &lost)
		reasons = append(reasons, lost.Reason)
	}
	return reasons
}

func TestALateReleaseDoesNotMakeALostLeaseReadTaken(t *testing.T) {
	for name, hinder := range map[string]func(*recorder){
		"a little late": func(n *recorder) { n.delay("release a", soon) },
		"overtaken":     func(n *recorder) { n.delay("release a", 900*time.Millisecond) },
		"failed":        func(n *recorder) { n.fail("release a") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, q := newRecorders(t)
				hinder(nodes[2])
				takeAndRelease(t, q)
				l := take(t, q, "x", "b", time.Minute)
				assert.Equal(t, slices.Repeat([]string{guard.LostGone}, 3), lostReasons(t, nodes, q, l, func() {}))

				nodes[2].fail("")
				time.Sleep(5 * time.Second)
				l = take(t, q, "x", "c", time.Minute)
				reasons := lostReasons(t, nodes, q, l, func() {
					require.NoError(t, nodes[2].Store.Release(t.Context(), l))
					rival(t, nodes[2].Store, "x", time.Minute)
				})
				assert.Equal(t, slices.Repeat([]string{guard.LostTaken}, 3), reasons, "the node is believed again")
				time.Sleep(time.Second)
			})
		})
	}
}

// Only the lease of another owner can be mistaken for a rival, so an open release of the same owner hides nothing.
func TestARepeatedReleaseStillReadsTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, q := newRecorders(t)
		l := take(t, q, "x", "a", time.Minute)
		synctest.Wait()
		for _, n := range nodes {
			require.NoError(t, n.Store.Release(t.Context(), l))
		}
		rival(t, nodes[2].Store, "x", time.Minute)
		nodes[2].delay("release a", soon)
		require.ErrorIs(t, q.Release(t.Context(), l), guard.ErrLost)
		synctest.Wait()

		nodes[0].delay("release a", soon)
		nodes[2].delay("release a", 0)
		var lost *guard.LostError
		require.ErrorAs(t, q.Release(t.Context(), l), &lost)
		assert.Equal(t, guard.LostTaken, lost.Reason)
		time.Sleep(time.Second)
	})
}
