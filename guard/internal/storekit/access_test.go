package storekit_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/retry"
)

func TestRefusalIsAnOutageForTwoMinutesOnceTheStoreHasWorked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var access storekit.Access
		wrongPassword := errors.New("wrong password")
		final := func() bool {
			err := access.Refused(wrongPassword)
			require.ErrorIs(t, err, wrongPassword)
			require.ErrorIs(t, err, guard.ErrUnavailable)
			return retry.IsPermanent(err)
		}
		require.True(t, final(), "a store that has never worked")

		for range 2 { // Each success starts the grace anew.
			access.Accepted()
			time.Sleep(time.Hour)
			for _, pause := range []time.Duration{time.Minute - 1, time.Minute - 1, 1, 1} {
				require.False(t, final(), "within the grace")
				time.Sleep(pause)
			}
			require.True(t, final(), "after two minutes")
			require.ErrorContains(t, access.Refused(wrongPassword), "refused for two minutes")
		}

		time.Sleep(time.Minute - 1)
		require.True(t, final(), "the same series")
		time.Sleep(time.Minute)
		require.False(t, final(), "the next rotation")
	})
}
