package clienttest

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// unansweredRelease is a layer that loses the answer to its first release.
type unansweredRelease struct {
	guard.Store
	granted   guard.Lease
	first     sync.Once
	meanwhile func() // It is called before the Guard repeats the release.
}

func (u *unansweredRelease) Unwrap() guard.Store { return u.Store }

func (u *unansweredRelease) Acquire(ctx context.Context, r guard.Request) (_ guard.Lease, err error) {
	u.granted, err = u.Store.Acquire(ctx, r)
	return u.granted, err
}

func (u *unansweredRelease) Release(ctx context.Context, l guard.Lease) error {
	err := u.Store.Release(ctx, l)
	u.first.Do(func() {
		u.meanwhile()
		err = guard.ErrUnavailable
	})
	return err
}

func (u *unansweredRelease) lock(t *testing.T) *guard.Lock {
	t.Helper()
	g, err := guard.New(u, guard.TTL(time.Minute), guard.ReleaseWithin(patience))
	require.NoError(t, err)
	lock, err := guard.Acquire(t.Context(), g.Name("x"))
	require.NoError(t, err)
	return lock
}

// RepeatedReleaseReportsAnOverlap checks that a Guard reports a holder who has worked beside its own for that long.
func (p Pair) RepeatedReleaseReportsAnOverlap(t *testing.T, overlap time.Duration) {
	t.Helper()
	layer := &unansweredRelease{Store: p.Faulty, meanwhile: func() {}}
	lock := layer.lock(t)
	require.NoError(t, p.Faulty.Release(t.Context(), layer.granted)) // The store loses the lease.
	second := p.acquire(t, p.Healthy)
	time.Sleep(overlap)
	require.ErrorIs(t, lock.Release(), guard.ErrLost)
	require.NoError(t, p.Healthy.Release(t.Context(), second))
}

// RepeatedReleaseAcceptsASuccessor checks that a Guard does not report a waiter whom its own release has let in.
func (p Pair) RepeatedReleaseAcceptsASuccessor(t *testing.T) {
	t.Helper()
	waiter := Request()
	waiter.Queue = true
	var successor guard.Lease
	layer := &unansweredRelease{Store: p.Faulty, meanwhile: func() {
		require.Eventually(t, func() bool {
			var err error
			successor, err = p.Healthy.Acquire(t.Context(), waiter)
			return err == nil
		}, patience, time.Millisecond)
	}}
	lock := layer.lock(t)
	_, err := p.Healthy.Acquire(t.Context(), waiter)
	require.ErrorIs(t, err, guard.ErrHeld)
	time.Sleep(200 * time.Millisecond) // This wait must not count towards the age of its lease.
	require.NoError(t, lock.Release())
	require.NoError(t, p.Healthy.Release(t.Context(), successor))
}
