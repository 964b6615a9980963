package moving_test

import (
	"context"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/examples/moving"
	"github.com/holdfast-go/holdfast/internal/examples/reservation"
)

func (m *middle) reserve(id string) (bool, error) {
	return moving.Reserve(m.t.Context(), m.name, m.peer.oldLock(m.oldClient, longLived), id, longLived.ttl)
}

func TestAReservationOfTheMiddleReleaseKeepsAllReleasesOut(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		reserved, err := m.reserve("middle")
		require.NoError(t, err)
		require.True(t, reserved)

		require.Error(t, m.peer.alone(t.Context(), m.rdb, longLived, m.mustNotRun))
		reserved, err = m.reserve("another middle")
		require.NoError(t, err)
		assert.False(t, reserved)
		reserved, err = reservation.Reserve(t.Context(), m.name, "last", time.Minute)
		require.NoError(t, err)
		assert.False(t, reserved)
	})
}

func TestTheMiddleReleaseReservesNothingWhileTheOldLockIsTaken(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		m.occupyOldLock()
		reserved, err := m.reserve("middle")
		require.NoError(t, err)
		assert.False(t, reserved)
		assert.False(t, m.exists(ourKey+":saved"))
	})
}

func TestTheMiddleReleaseGivesTheOldLockBackIfTheLastHasAReservation(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		_, err := reservation.Reserve(t.Context(), m.name, "last", time.Minute)
		require.NoError(t, err)

		reserved, err := m.reserve("middle")
		require.NoError(t, err)
		assert.False(t, reserved)
		assert.NoError(t, m.peer.alone(t.Context(), m.rdb, longLived, func(context.Context) error { return nil }))
	})
}

// docs/moving.md quotes how this test reserves.
func TestAnEarlyEndFreesTheNameOnlyIfItEndsBothHalves(t *testing.T) {
	for name, ends := range map[string]struct{ oldLock, reservation bool }{
		"by the old release":    {oldLock: true},
		"by the middle release": {oldLock: true, reservation: true},
		"by the last release":   {reservation: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMiddle(t, redsyncPeer)
			ctx, seat, rs := t.Context(), m.name, redsync.New(goredis.NewPool(m.rdb))
			reserve := func(id string) bool {
				withID := redsync.WithGenValueFunc(func() (string, error) { return id, nil }) // The id is the old lock's value too.
				mutex := rs.NewMutex("seat:12A", redsync.WithExpiry(10*time.Minute), redsync.WithTries(1), withID)
				reserved, err := moving.Reserve(ctx, seat, moving.Redsync(mutex), id, 10*time.Minute)
				require.NoError(t, err)
				return reserved
			}
			require.True(t, reserve("ann"))

			if ends.oldLock {
				_, err := rs.NewMutex("seat:12A", redsync.WithValue("ann")).UnlockContext(ctx)
				require.NoError(t, err)
			}
			if ends.reservation {
				_, err := reservation.End(ctx, seat, "ann")
				require.NoError(t, err)
			}
			assert.Equal(t, ends.oldLock && ends.reservation, reserve("bob"))
		})
	}
}

func TestAnOutageOfTheOldLockIsNotTakenForAReservation(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		m.oldLink.Refuse()
		_, err := m.reserve("middle")
		assert.ErrorIs(t, err, guard.ErrUnavailable)
	})
}
