package redlock_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
)

type nodeWithAddress struct{ *memstore.Store }

func (nodeWithAddress) Address() string { return "fake" }

func TestNoGoroutineOfANodeWithAnAddressOutlivesClose(t *testing.T) {
	require.NotPanics(t, func() {
		synctest.Test(t, func(t *testing.T) {
			store, err := redlock.New([]guard.Store{nodeWithAddress{memstore.New()}, memstore.New(), memstore.New()})
			require.NoError(t, err)
			g, err := guard.New(store)
			require.NoError(t, err)
			require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error { return nil }))
			require.NoError(t, g.Close(t.Context()))
		})
	})
}

// The repair of a node paused between its attempts, and noticed the release only afterwards.
func TestNoRepairOutlivesTheRelease(t *testing.T) {
	require.NotPanics(t, func() {
		synctest.Test(t, func(t *testing.T) {
			nodes, q := newQuorum(t, 3)
			_, err := nodes[2].data().Acquire(t.Context(), guard.Request{Name: "x", Owner: "rivalrivalrivalrival22", TTL: time.Minute})
			require.NoError(t, err)
			l, err := q.Acquire(t.Context(), guard.Request{Name: "x", Owner: "ownerownerownerowner22", TTL: 20 * time.Second})
			require.NoError(t, err)
			synctest.Wait()
			before := nodes[2].acquires.Load()
			l, err = q.Renew(t.Context(), l)
			require.NoError(t, err)
			synctest.Wait()
			require.Greater(t, nodes[2].acquires.Load(), before, "no repair has begun")
			require.NoError(t, q.Release(t.Context(), l))
		})
	})
}
