package redlock_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// These tests are about the callers of an acquire that waits for an earlier release on some node.

// The release that undid a round held back the next acquire until that timed out too, and so on.
func TestOneTimeoutDoesNotFailTheFollowingCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const trip = 40 * time.Millisecond
		nodes, q := newRecorders(t)
		for _, n := range nodes {
			n.delay("acquire", trip)
			n.delay("release", trip)
		}
		acquire := func(owner string, limit time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			_, err := q.Acquire(ctx, guard.Request{Name: "x", Owner: owner, TTL: time.Minute})
			return err
		}
		takeAndRelease(t, q)
		require.ErrorIs(t, acquire("hasty", trip/4), context.DeadlineExceeded)
		assert.NoError(t, acquire("next", trip+trip/4))
		time.Sleep(time.Second)
	})
}

// A waiter that waited for a distant node missed its turn, which halved the rate of the queue.
func TestOnlyACallerWithoutASecondTryWaitsForAHeldBackNodeToEndASplit(t *testing.T) {
	for _, waits := range []bool{true, false} {
		t.Run(fmt.Sprint("waits=", waits), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, q := newRecorders(t)
				nodes[2].delay("release a", soon)
				takeAndRelease(t, q)
				rival(t, nodes[0].Store, "x", time.Minute)
				began := time.Now()
				_, err := q.Acquire(t.Context(), guard.Request{Name: "x", Owner: "b", TTL: time.Minute, Queue: waits})
				if waits {
					require.ErrorIs(t, err, guard.ErrHeld)
					assert.Zero(t, time.Since(began))
				} else {
					require.NoError(t, err)
					assert.Equal(t, soon, time.Since(began))
				}
				time.Sleep(time.Second)
			})
		})
	}
}

func TestAWriteBackDoesNotWaitForAHeldBackNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, q := newRecorders(t)
		nodes[2].delay("release a", soon)
		takeAndRelease(t, q)
		raiseLastToken(t, nodes[0].Store, 10_000_000)
		began := time.Now()
		take(t, q, "x", "b", time.Minute)
		assert.Zero(t, time.Since(began))
		time.Sleep(time.Second)
	})
}

func TestAHeldBackNodeCostsALoadOrASaveNoFurtherRoundTripToIt(t *testing.T) {
	for verb, takes := range map[string]time.Duration{"load": 2 * soon, "save": soon} {
		t.Run(verb, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, q := newRecorders(t)
				for _, request := range []string{"acquire", "release", "save", "load"} {
					nodes[2].delay(request, soon)
				}
				saver, first := q.(guard.Saver), take(t, q, "x", "a", time.Minute)
				want := guard.Saved{Value: "1", Keep: time.Hour, Version: guard.Version{Token: first.Token, Count: 1}}
				_, err := saver.Save(t.Context(), first, want)
				require.NoError(t, err)
				time.Sleep(time.Second)
				require.NoError(t, q.Release(t.Context(), first))

				began, l := time.Now(), take(t, q, "x", "b", time.Minute)
				if verb == "save" {
					want.Value, want.Version.Token = "2", l.Token
					_, err = saver.Save(t.Context(), l, want)
				} else {
					_, err = saver.Load(t.Context(), l)
				}
				require.NoError(t, err)
				assert.Equal(t, takes, time.Since(began))
				stored, err := nodes[2].Store.Load(t.Context(), l)
				require.NoError(t, err)
				assert.Equal(t, want.Value, stored.Value)
				time.Sleep(time.Second)
			})
		})
	}
}
