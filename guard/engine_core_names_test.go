package guard_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestTokensThatLagFarBehindTheClockCatchUpWithAFence(t *testing.T) {
	var gate fence.Gate
	require.NoError(t, guard.Do(t.Context(), newGuard(t, newFaults()).Name("a"), gate.Raise))
	lagging := newFaults()
	lagging.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		l, err := lagging.Store.Acquire(ctx, r)
		l.Token = max(r.Floor, l.Token-fence.Token((1000*time.Hour).Microseconds()))
		return l, err
	}
	n := newGuard(t, lagging).Name("a")
	require.ErrorIs(t, guard.Do(t.Context(), n, gate.Raise), fence.ErrStale)
	require.NoError(t, guard.Do(t.Context(), n, gate.Raise))
}

// Two storages under one lock have seen tokens of a clock that was 49 and 98 minutes ahead.
// No store grants one that is so far ahead.
func TestStoragesFarAheadDoNotBlockAName(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New())
		start := fence.Token(time.Now().UnixMicro())
		for _, ahead := range []time.Duration{49 * time.Minute, 98 * time.Minute} {
			require.NoError(t, guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
				mark := fence.Grant{Name: "a", Token: start + fence.Token(ahead.Microseconds()), Owner: "before"}
				grant, err := fence.Require(ctx)
				require.NoError(t, err)
				require.ErrorIs(t, fence.Report(ctx, fence.Check(mark, grant)), fence.ErrStale)
				return nil
			}))
		}
		time.Sleep(30 * time.Minute)
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
	})
}
