package pgstore_test

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// permit is a request for one of n permits, or for the exclusive lock if n is 0, on the name of the test.
func permit(t *testing.T, n int) guard.Request {
	r := request(t.Name())
	r.Places, r.TTL = n, time.Hour
	return r
}

func queued(r guard.Request) guard.Request {
	r.Queue = true
	return r
}

func granted(t *testing.T, s guard.Store, r guard.Request) guard.Lease {
	t.Helper()
	l, err := s.Acquire(t.Context(), r)
	require.NoError(t, err)
	return l
}

func denied(t *testing.T, s guard.Store, r guard.Request) *guard.HeldError {
	t.Helper()
	_, err := s.Acquire(t.Context(), r)
	var held *guard.HeldError
	require.ErrorAs(t, err, &held)
	return held
}

func grantedSoon(t *testing.T, s guard.Store, r guard.Request) (l guard.Lease) {
	t.Helper()
	require.Eventually(t, func() bool {
		var err error
		l, err = s.Acquire(t.Context(), r)
		return err == nil
	}, time.Minute, 20*time.Millisecond)
	return l
}

func TestPermits(t *testing.T) {
	t.Parallel()
	dsn := start(t)
	s := newStore(t, "pgx", dsn)

	t.Run("a burst gets exactly the permits", func(t *testing.T) {
		stores, leases := []guard.Store{s, newStore(t, "postgres", dsn)}, make(chan guard.Lease, 520)
		var all sync.WaitGroup
		for i := range cap(leases) {
			all.Go(func() {
				if l, err := stores[i%2].Acquire(t.Context(), permit(t, 500)); err == nil {
					leases <- l
				} else {
					assert.ErrorIs(t, err, guard.ErrHeld)
				}
			})
		}
		all.Wait()
		close(leases)
		require.Len(t, leases, 500)
		for l := range leases {
			all.Go(func() { assert.NoError(t, s.Release(t.Context(), l)) })
		}
		all.Wait()
		granted(t, s, permit(t, 0))
	})
	t.Run("a repeated request takes one permit and a late one none", func(t *testing.T) {
		r := permit(t, 2)
		first := granted(t, s, r)
		assert.Equal(t, first.Token, granted(t, s, r).Token)
		granted(t, s, permit(t, 2))
		require.NoError(t, s.Release(t.Context(), guard.Lease{Request: r}))
		_, err := s.Acquire(t.Context(), r)
		require.ErrorIs(t, err, guard.ErrLost)
	})
	t.Run("each permit expires by itself", func(t *testing.T) {
		long, short := granted(t, s, permit(t, 2)), permit(t, 2)
		short.TTL = 50 * time.Millisecond
		dead := granted(t, s, short)
		short.Owner = request("").Owner
		grantedSoon(t, s, short)
		_, err := s.Renew(t.Context(), dead)
		require.ErrorIs(t, err, guard.ErrLost)
		_ = denied(t, s, permit(t, 0))
		require.NoError(t, s.Release(t.Context(), long))
		grantedSoon(t, s, permit(t, 0))
	})
	t.Run("a renewal keeps writers out for longer", func(t *testing.T) {
		l := granted(t, s, permit(t, 2))
		l.TTL = 3 * time.Hour
		_, err := s.Renew(t.Context(), l)
		require.NoError(t, err)
		assert.Greater(t, denied(t, s, permit(t, 0)).RetryIn, 2*time.Hour)
	})
	t.Run("a dead writer does not block readers for a TTL", func(t *testing.T) {
		granted(t, s, permit(t, 9))
		_ = denied(t, s, queued(permit(t, 0)))
		grantedSoon(t, s, permit(t, 9))
	})
}
