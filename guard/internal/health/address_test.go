package health_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard/internal/health"
)

func TestServerPrefersTheShardToTheAddress(t *testing.T) {
	m := health.New(shardOf, func() string { return "all" })
	assert.Equal(t, "a", m.Server("a/1"))
	assert.Equal(t, "all", m.Server("/its shard is unknown"))
	assert.Empty(t, health.New(nil, nil).Server("a/1"))
}

func TestServerWaitsOnlyOnceForAnAddressThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		connected, began := make(chan struct{}), time.Now()
		m := health.New(nil, func() string { <-connected; return "all" })
		assert.Empty(t, m.Server("a"))
		assert.Empty(t, m.Server("a"))
		assert.Equal(t, 100*ms, time.Since(began))
		close(connected)
		synctest.Wait()
		assert.Equal(t, "all", m.Server("a"))
	})
}
