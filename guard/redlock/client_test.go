package redlock_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
)

// unsentError is what a node returns if its server refuses the connection.
type unsentError struct{}

func (unsentError) Error() string { return "connection refused" }
func (unsentError) Unwrap() error { return guard.ErrUnavailable }
func (unsentError) Refused() bool { return true }

// closePort makes a node fail as if its port were closed.
func closePort(n *faults) {
	n.acquire = func(context.Context, guard.Request) (guard.Lease, error) { return guard.Lease{}, unsentError{} }
	n.before = func(request string) {
		if n.mode.Store(refuses); request == "Acquire" {
			n.mode.Store(passes)
		}
	}
}

// settle lets the background releases of a quorum end.
func settle() { time.Sleep(10 * time.Minute) }

func TestAPanicOfAllNodesCostsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer settle()
		nodes, q := newQuorum(t, 3)
		f := new(clienttest.Faults)
		for _, n := range nodes {
			n.before = func(string) { _ = f.At(clienttest.Send) }
		}
		clienttest.Pair{Faulty: q.(clienttest.Store), Faults: f}.PanicsCostAnError(t, clienttest.Send)
	})
}

func TestAPanicOfAMinorityCostsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer settle()
		nodes, q := newQuorum(t, 3)
		nodes[0].before = func(string) { panic(clienttest.PanicText) }
		s, ctx := q.(clienttest.Store), t.Context()
		l, err := s.Renew(ctx, take(t, s, "x", "holder", time.Minute))
		require.NoError(t, err)
		_, err = s.Save(ctx, l, guard.Saved{Value: "1", Version: guard.Version{Token: l.Token, Count: 1}, Keep: time.Minute})
		require.NoError(t, err)
		listed := 0
		require.NoError(t, s.List(ctx, func(guard.State) bool { listed++; return true }))
		assert.Equal(t, 1, listed)
		require.NoError(t, s.Check(ctx))
		require.NoError(t, s.Break(ctx, "x", l.Token))
	})
}

func TestAPanicOfTheCallbackOfListReachesTheCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, q := newQuorum(t, 3)
		take(t, q, "x", "holder", time.Minute)
		synctest.Wait()
		assert.PanicsWithValue(t, "the caller's", func() {
			_ = q.(guard.Inspector).List(t.Context(), func(guard.State) bool { panic("the caller's") })
		})
	})
}

func TestGrantsBeforeAPanicAreReleasedAlthoughReleasesPanicToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, q := newQuorum(t, 3)
		for _, n := range nodes {
			n.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
				_, _ = n.Store.Acquire(ctx, r)
				panic(clienttest.PanicText)
			}
			n.before = func(request string) {
				if request == "Release" && n.releases.Load() <= 3 {
					panic(clienttest.PanicText)
				}
			}
		}
		_, err := q.Acquire(t.Context(), clienttest.Request())
		require.ErrorContains(t, err, clienttest.PanicText)
		time.Sleep(time.Second)
		for _, n := range nodes {
			assert.True(t, free(t, n.Store, "x"))
		}
	})
}

func TestARequestThatWasNeverSentLeavesNothingToRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer settle()
		nodes, q := newQuorum(t, 3)
		closePort(nodes[0])
		closePort(nodes[1])
		clienttest.NothingToRelease(t, q)
		synctest.Wait()
		assert.Zero(t, nodes[0].releases.Load()+nodes[1].releases.Load())
		assert.True(t, free(t, nodes[2].Store, "x"), "the grant of a minority is undone")
	})
}

// The error of the one node that refused the connection used to speak for the quorum.
func TestGrantsWithLostAnswersAreReportedAndReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer settle()
		nodes, q := newQuorum(t, 3)
		closePort(nodes[0])
		var granted atomic.Int32
		for _, n := range nodes[1:] {
			n.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
				if _, err := n.Store.Acquire(ctx, r); err == nil {
					granted.Add(1)
				}
				n.mode.Store(refuses)
				time.Sleep(time.Millisecond)
				return guard.Lease{}, errors.Join(guard.ErrUnavailable, errNetwork)
			}
		}
		g := newGuard(t, q, guard.TTL(time.Minute))
		_, err := guard.Try(t.Context(), g.Name("x"), nothing)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.EqualValues(t, 2, granted.Load())
		assert.ErrorContains(t, g.Close(t.Context()), "may stay taken")
		for _, n := range nodes[1:] {
			n.mode.Store(passes)
			time.Sleep(2 * time.Second)
			assert.True(t, free(t, n.Store, "x"))
		}
	})
}
