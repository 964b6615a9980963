//go:build unix

package timing_test

import (
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// The replica of another shard fails too, as if they shared a host. The process makes no other call.
func TestAHolderOutlastsTheFailoverOfACluster(t *testing.T) {
	defaults := func(*redis.ClusterOptions) {}
	oneDial := func(o *redis.ClusterOptions) { o.DialerRetries = 1 }
	frequentReloads := func(o *redis.ClusterOptions) { o.ClusterStateReloadInterval = time.Second }

	for name, tc := range map[string]struct {
		options func(*redis.ClusterOptions)
		trouble func(*redistest.Server)
	}{
		"defaults, frozen":         {defaults, (*redistest.Server).Freeze},
		"defaults, killed":         {defaults, (*redistest.Server).Kill},
		"one dial, killed":         {oneDial, (*redistest.Server).Kill},
		"frequent reloads, frozen": {frequentReloads, (*redistest.Server).Freeze},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			primaries, replicas := redistest.ClusterWithReplicas(t, "--cluster-node-timeout", "5000")
			shard := slices.Index(primaries, primaries.Of("report"))
			left := leftUnder(t, newGuard(t, primaries.Client(t, tc.options)), "report", false, func() {
				tc.trouble(primaries[shard])
				tc.trouble(replicas[(shard+1)%len(replicas)])
			})
			assert.Greater(t, left, 5*time.Second)
		})
	}
}
