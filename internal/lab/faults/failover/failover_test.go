package failover_test

import (
	"testing"

	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/lab/faults/failover"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestFailoverIsSafeOnlyWithReplicas(t *testing.T) {
	redistest.Binary(t)
	logging.Disable()
	plan := []failover.Scenario{
		// This control waits for writes that will be lost, so its outcome does not depend on timing.
		{Topology: failover.Cluster, Fault: failover.CutLink, Replicas: 1},
		{Topology: failover.Cluster, Fault: failover.CutLink, Replicas: 1, Wait: 1},
		{Topology: failover.Sentinel, Fault: failover.Planned, Replicas: 1, Wait: 1},
		{Topology: failover.Sentinel, Fault: failover.Planned, Replicas: 2, Wait: failover.Default},
		{Topology: failover.Sentinel, Fault: failover.Isolated, Replicas: 2, Wait: 2},
	}
	results := failover.RunAll(plan, len(plan), t.Logf)
	require.NoError(t, results.Err())
	for _, v := range []failover.Violation{
		failover.TwoHolders, failover.DoubledOncePer, failover.DoubledJob, failover.DoubledRemember, failover.LostValue,
	} {
		assert.NotEmpty(t, results[0].Violations[v], "the control must show: %s", v)
	}
}
