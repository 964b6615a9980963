package moving_test

import (
	"context"
	"testing"
	"time"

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

func TestAnOutageOfTheOldLockIsNotTakenForAReservation(t *testing.T) {
	forEachMiddle(t, func(t *testing.T, m *middle) {
		m.oldLink.Refuse()
		_, err := m.reserve("middle")
		assert.ErrorIs(t, err, guard.ErrUnavailable)
	})
}
