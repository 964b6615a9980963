package compat_test

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
)

// nodes returns the nodes of the pair's redlock, and the name that its lock has there.
func (p *pair) nodes() (nodes []*redisstore.Store, name string) {
	for address := range strings.SplitSeq(p.store.address, ",") {
		rdb := redis.NewClient(&redis.Options{Addr: address})
		p.t.Cleanup(func() { rdb.Close() })
		node, err := redisstore.New(rdb)
		require.NoError(p.t, err)
		nodes = append(nodes, node)
	}
	locks, err := guard.New(nodes[0])
	require.NoError(p.t, err)
	return nodes, locks.Name(p.name...).String()
}

// A runner may never get its reservation to the last node.
func TestACrashedRunOnABareMajorityIsRecognised(t *testing.T) {
	eachRelease(t, func(t *testing.T, old version) {
		s := startRedlock(t)
		for i := range 3 {
			t.Run(fmt.Sprint("short lease on node ", i+1), func(t *testing.T) {
				p := startPair(t, s, old, current)
				nodes, name := p.nodes()
				_, err := nodes[i].Acquire(t.Context(), guard.Request{Name: name, Owner: rand.Text()[:22], TTL: time.Minute})
				require.NoError(t, err)
				p.a.enter(hourly)
				p.crashInRun()
				assert.False(t, p.b.call(hourly).Entered, "the job ran twice in one period")
			})
		}
	})
}
