package redlock_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redlock"
)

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

// The nodes' last tokens are equal, differ within the tokens of one grant, or differ by more. No clock makes up for
// a wrong token, since all are far behind.
func TestTokensRiseForAllLastTokensAndMajorities(t *testing.T) {
	const ahead, nobody = 30_000_000, 3
	lastTokens := []fence.Token{ahead, ahead + 1, ahead + 3*guard.TokensPerGrant}
	for combination := range 3 * 3 * 3 {
		last := []fence.Token{lastTokens[combination%3], lastTokens[combination/3%3], lastTokens[combination/9]}
		for majorities := range 4 * 4 {
			unreachable := []int{majorities % 4, majorities / 4}
			synctest.Test(t, func(t *testing.T) {
				defer settle()
				nodes, _ := newQuorum(t, 3)
				for i, n := range nodes {
					raiseLastToken(t, n.Store, last[i])
				}
				silent := newFaults()
				silent.mode.Store(refuses)
				defer silent.mode.Store(passes) // The background releases can then end.
				var previous fence.Token
				for _, cut := range unreachable {
					stores := []guard.Store{nodes[0], nodes[1], nodes[2]}
					if cut != nobody {
						stores[cut] = silent
					}
					process, err := redlock.New(stores)
					require.NoError(t, err)
					l := rival(t, process, "x", time.Minute)
					require.GreaterOrEqual(t, l.Token, previous+guard.TokensPerGrant, "last tokens %v, unreachable %v", last, unreachable)
					previous = l.Token
					synctest.Wait()
					require.NoError(t, process.Release(t.Context(), l))
					synctest.Wait()
				}
			})
		}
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

// A minority may have granted a higher token too late to count. It answered first when the owner asked again, and a
// write-back then replaced the token of a lease that the caller already had.
func TestAskingAgainKeepsTheTokenAlthoughItsMajorityIsLate(t *testing.T) {
	for name, queues := range map[string]bool{"no wait": false, "waiter": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer settle()
				nodes, q := newRecorders(t)
				raiseLastToken(t, nodes[2].Store, 10_000_000)
				nodes[2].delay("acquire", moment)
				r := guard.Request{Name: "x", Owner: "a", Label: "a", TTL: time.Minute, Queue: queues}
				first, err := q.Acquire(t.Context(), r)
				require.NoError(t, err)

				nodes[1].delay("acquire", 500*time.Millisecond)
				for range 2 {
					again, err := q.Acquire(t.Context(), r)
					require.NoError(t, err)
					assert.Equal(t, first.Token, again.Token)
				}
			})
		})
	}
}
