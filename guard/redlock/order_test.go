package redlock_test

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
)

const (
	soon   = 20 * time.Millisecond // This is within the 50 ms that a request waits for an earlier one.
	moment = 2 * time.Millisecond  // An acquire that is this late still gets the proposed token, so it needs no repair.
)

// recorder is a node that delays or fails some requests, and logs those that it carries out.
type recorder struct {
	*memstore.Store

	mu     sync.Mutex
	delays map[string]time.Duration // The key is a verb, or a request such as "release a".
	broken string                   // This request fails.
	log    []string
	tokens map[string]fence.Token // These are the tokens that the releases carried, by label.
}

func newRecorders(t *testing.T) ([]*recorder, guard.Store) {
	t.Helper()
	var nodes []*recorder
	var stores []guard.Store
	for range 3 {
		n := &recorder{Store: memstore.New(), delays: map[string]time.Duration{}, tokens: map[string]fence.Token{}}
		nodes, stores = append(nodes, n), append(stores, n)
	}
	q, err := redlock.New(stores)
	require.NoError(t, err)
	require.NoError(t, q.Release(t.Context(), take(t, q, "warm", "warm", time.Minute))) // The quorum learns that its nodes are fast.
	synctest.Wait()
	for _, n := range nodes {
		n.takeLog()
	}
	return nodes, q
}

func (n *recorder) delay(request string, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delays[request] = d
}

func (n *recorder) fail(request string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.broken = request
}

func (n *recorder) takeLog() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	log := n.log
	n.log = nil
	return log
}

func (n *recorder) serve(ctx context.Context, verb, label string, run func() error) error {
	request := verb + " " + label
	n.mu.Lock()
	delay := n.delays[verb] + n.delays[request]
	n.mu.Unlock()
	select {
	case <-time.After(delay):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if request == n.broken {
		return guard.ErrUnavailable
	}
	err := run()
	if err != nil {
		request += " in vain"
	}
	n.log = append(n.log, request)
	return err
}

func (n *recorder) Acquire(ctx context.Context, r guard.Request) (l guard.Lease, err error) {
	err = n.serve(ctx, "acquire", r.Label, func() error { l, err = n.Store.Acquire(ctx, r); return err })
	return l, err
}

func (n *recorder) Renew(ctx context.Context, old guard.Lease) (l guard.Lease, err error) {
	err = n.serve(ctx, "renew", old.Label, func() error { l, err = n.Store.Renew(ctx, old); return err })
	return l, err
}

func (n *recorder) Release(ctx context.Context, l guard.Lease) error {
	return n.serve(ctx, "release", l.Label, func() error {
		n.tokens[l.Label] = l.Token
		return n.Store.Release(ctx, l)
	})
}

// takeAndRelease leaves the release of "x" by owner "a" on its way to the nodes that delay it.
func takeAndRelease(t *testing.T, q guard.Store) {
	t.Helper()
	l := take(t, q, "x", "a", time.Minute)
	synctest.Wait()
	require.NoError(t, q.Release(t.Context(), l))
}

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
		require.NoError(t, q.Release(t.Context(), guard.Lease{Request: guard.Request{Name: "x", Owner: "b", Label: "b", TTL: time.Minute}}))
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

// lostReasons loses l on the first two nodes, and returns why a renewal and a release fail. The third node answers first.
func lostReasons(t *testing.T, nodes []*recorder, q guard.Store, l guard.Lease, meanwhile func()) (reasons []string) {
	t.Helper()
	synctest.Wait()
	for _, n := range nodes[:2] {
		require.NoError(t, n.Store.Release(t.Context(), l))
		n.delay("renew", 100*time.Millisecond)
		n.delay("release", 100*time.Millisecond)
	}
	meanwhile()
	_, renewErr := q.Renew(t.Context(), l)
	for _, err := range []error{renewErr, q.Release(t.Context(), l)} {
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
				assert.Equal(t, []string{guard.LostGone, guard.LostGone}, lostReasons(t, nodes, q, l, func() {}))

				nodes[2].fail("")
				time.Sleep(5 * time.Second)
				l = take(t, q, "x", "c", time.Minute)
				reasons := lostReasons(t, nodes, q, l, func() {
					require.NoError(t, nodes[2].Store.Release(t.Context(), l))
					rival(t, nodes[2].Store, "x", time.Minute)
				})
				assert.Equal(t, []string{guard.LostTaken, guard.LostTaken}, reasons, "the node is believed again")
				time.Sleep(time.Second)
			})
		})
	}
}

// A native release compares the token, so it would fail with that of the majority.
func TestEachNodeIsReleasedWithTheTokenThatItHas(t *testing.T) {
	const ahead = 10_000_000
	for name, tc := range map[string]struct {
		marks   []fence.Token // The last token of each node is this far ahead.
		renewed bool
		differs bool // The third node keeps another token than the lease has.
	}{
		"a higher token on a minority":   {marks: []fence.Token{0, 0, ahead}, differs: true},
		"a lower token on a minority":    {marks: []fence.Token{ahead, ahead, 0}, differs: true},
		"raised by a renewal":            {marks: []fence.Token{ahead, ahead, 0}, renewed: true},
		"raised after a write-back":      {marks: []fence.Token{ahead, 2 * ahead, 0}},
		"higher than the one agreed on":  {marks: []fence.Token{ahead, 2 * ahead, 3 * ahead}, differs: true},
		"lowered by a renewal's repairs": {marks: []fence.Token{0, 0, ahead}, renewed: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, q := newRecorders(t)
				for i, n := range nodes {
					raiseLastToken(t, n.Store, tc.marks[i])
				}
				nodes[2].delay("acquire", moment)
				if tc.marks[0] != tc.marks[1] { // The first two nodes then get a write-back.
					awaitSilence(t, nodes[2], q)
				}
				l := take(t, q, "x", "a", time.Minute)
				time.Sleep(time.Second)
				if tc.renewed {
					_, err := q.Renew(t.Context(), l)
					require.NoError(t, err)
					time.Sleep(time.Second)
				}
				var stored, released []fence.Token
				for _, n := range nodes {
					holders, _, err := n.Inspect(t.Context(), "x")
					require.NoError(t, err)
					stored = append(stored, holders[0].Token)
				}
				require.NoError(t, q.Release(t.Context(), l))
				synctest.Wait()
				for _, n := range nodes {
					released = append(released, n.tokens["a"])
				}
				assert.Equal(t, stored, released)
				assert.Equal(t, tc.differs, slices.ContainsFunc(stored, func(token fence.Token) bool { return token != l.Token }))
			})
		})
	}
}

func raiseLastToken(t *testing.T, store guard.Store, by fence.Token) {
	t.Helper()
	l := rival(t, store, "x", time.Minute)
	l.Token += by
	_, err := store.Renew(t.Context(), l)
	require.NoError(t, err)
	require.NoError(t, store.Release(t.Context(), l))
}

// awaitSilence lets an acquire on n time out, so that the next round does not wait for it.
func awaitSilence(t *testing.T, n *recorder, q guard.Store) {
	t.Helper()
	n.delay("acquire silence", time.Hour)
	take(t, q, "silence", "silence", time.Minute)
	time.Sleep(2 * time.Second)
}
