package redlock

import (
	"context"
	"runtime"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// failingReleases grants leases, and never confirms a release.
type failingReleases struct{ guard.Store }

func (failingReleases) Release(context.Context, guard.Lease) error { return guard.ErrUnavailable }

func TestNothingIsKeptOfARoundThatIsReleasedRenewedOrUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, err := New([]guard.Store{memstore.New(), memstore.New(), failingReleases{memstore.New()}})
		require.NoError(t, err)
		q := store.(*quorum)
		request := func(name, owner string) guard.Request { return guard.Request{Name: name, Owner: owner, TTL: time.Hour} }

		for i := range cleanMost + 10 { // The oldest leftovers are given up.
			l, err := q.Acquire(t.Context(), request(strconv.Itoa(i%100), "released "+strconv.Itoa(i)))
			require.NoError(t, err)
			synctest.Wait()
			require.NoError(t, q.Release(t.Context(), l))
			require.False(t, q.rounds.Has(l.Owner))
		}
		l, err := q.Acquire(t.Context(), request("x", "renewed"))
		require.NoError(t, err)
		assert.True(t, q.rounds.Has("renewed"))
		_, err = q.Renew(t.Context(), l)
		require.NoError(t, err)
		assert.False(t, q.rounds.Has("renewed"))

		_, err = q.Acquire(t.Context(), request("x", "undone"))
		require.ErrorIs(t, err, guard.ErrHeld)
		assert.False(t, q.rounds.Has("undone"))

		time.Sleep(2 * cleanFor)
		synctest.Wait()
		assert.Empty(t, q.repairs.byOwner)
		for _, n := range q.nodes {
			assert.Empty(t, n.open)
			assert.Empty(t, n.dirtyNames)
		}
	})
}

func TestAKeptRoundDoesNotKeepTheValuesOfItsContext(t *testing.T) {
	type key struct{}
	synctest.Test(t, func(t *testing.T) {
		q, err := New([]guard.Store{memstore.New(), memstore.New(), memstore.New()})
		require.NoError(t, err)
		value := new([1 << 10]byte)
		watched := weak.Make(value)
		_, err = q.Acquire(context.WithValue(t.Context(), key{}, value), guard.Request{Name: "x", Owner: "a", TTL: time.Minute})
		require.NoError(t, err)
		time.Sleep(2 * time.Second) // The runtime may keep a stopped timer until it is due.
		runtime.GC()
		assert.Nil(t, watched.Value())
		runtime.KeepAlive(q)
	})
}
