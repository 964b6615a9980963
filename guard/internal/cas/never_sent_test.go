package cas_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

func TestARequestCountsAsSentOnceItsReadIsAnswered(t *testing.T) {
	const trip = 20 * time.Millisecond
	for leaveAfter, sent := range map[time.Duration]bool{trip - 1: false, trip + 1: true} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer().client(t, trip)
			require.NoError(t, s.Release(t.Context(), acquire(t, s, request("x"))))
			ctx, cancel := context.WithTimeout(t.Context(), leaveAfter)
			defer cancel()
			_, err := s.Acquire(ctx, request("x"))
			require.ErrorIs(t, err, context.DeadlineExceeded)
			assert.Equal(t, !sent, storekit.IsNeverSent(err))
			time.Sleep(time.Second)
			holders, _, err := s.Inspect(t.Context(), "x")
			require.NoError(t, err)
			assert.Equal(t, sent, len(holders) > 0)
		})
	}
}
