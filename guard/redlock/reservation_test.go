package redlock_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// If the runner dies, nobody repairs a node that has only its short lease.
func TestAJobBeginsOnceEveryAnsweringNodeHasItsReservation(t *testing.T) {
	for name, tc := range map[string]struct {
		slow  string
		wiped bool
	}{
		"slow renewal": {slow: "Renew"},
		"slow grant":   {slow: "Acquire"},
		"lost lease":   {slow: "Renew", wiped: true},
	} {
		t.Run(name, func(t *testing.T) {
			onThreeNodes(t, func(t *testing.T, nodes []*faults, q guard.Store, _ guard.Lease) {
				nodes[0].before = func(request string) {
					if request != tc.slow {
						return
					}
					if tc.wiped && nodes[0].renews.Load() == 1 {
						nodes[0].wipe()
					}
					time.Sleep(20 * time.Millisecond)
				}
				ran, err := guard.OncePer(t.Context(), newGuard(t, q).Name("job"), 48*time.Hour, func(ctx context.Context) error {
					for i, n := range nodes {
						holders, _, err := n.data().Inspect(ctx, "job")
						require.NoError(t, err)
						require.Len(t, holders, 1, "node %d", i+1)
						assert.Greater(t, holders[0].RetryIn, 43*time.Hour, "node %d", i+1)
					}
					return nil
				})
				require.NoError(t, err)
				assert.True(t, ran)
			})
		})
	}
}

func TestOnlyAReservationWaitsForAFrozenNodeAndOnlyOnce(t *testing.T) {
	for name, tc := range map[string]struct{ left, ttl, want time.Duration }{
		"ordinary renewal":      {left: 40 * time.Second, ttl: time.Minute},
		"reservation":           {left: 40 * time.Second, ttl: time.Hour, want: 250 * time.Millisecond},
		"lease about to expire": {left: 100 * time.Millisecond, ttl: time.Hour, want: 25 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			onThreeNodes(t, func(t *testing.T, nodes []*faults, q guard.Store, l guard.Lease) {
				time.Sleep(time.Until(l.Until) - tc.left)
				nodes[0].mode.Store(frozen)
				l.TTL = tc.ttl
				start := time.Now()
				for range 2 {
					_, err := q.Renew(t.Context(), l)
					require.NoError(t, err)
					assert.Equal(t, tc.want, time.Since(start))
				}
			})
		})
	}
}
