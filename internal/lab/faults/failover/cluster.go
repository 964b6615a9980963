package failover

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

const nodeTimeout = "2000" // ms

// cluster has three shards, of which the first fails over.
type cluster struct {
	t     testing.TB
	addrs []string
	shard []*node
	bus   *bus
}

func startCluster(t testing.TB, s Scenario) (coordinator, []*node) {
	masters, replicas := redistest.ReplicatedCluster(t, s.Replicas, append([]string{
		"--cluster-node-timeout", nodeTimeout, "--cluster-replica-no-failover", "yes",
		"--cluster-replica-validity-factor", "0", "--cluster-migration-barrier", "9",
	}, accountArgs...)...)
	all := newNodes(t, slices.Concat(masters[:1], replicas, masters[1:]), logIn)
	c := &cluster{t: t, addrs: masters.Addrs(), shard: all[:1+s.Replicas]}
	if s.Fault == Isolated {
		c.bus = relayBus(t, all)
	}
	return c, c.shard
}

func (c *cluster) options() *redis.ClusterOptions {
	return &redis.ClusterOptions{Addrs: slices.Clone(c.addrs), Username: user, Password: password}
}

func (c *cluster) client() redis.UniversalClient { return redis.NewClusterClient(c.options()) }

func (c *cluster) lateClient(primary func() *node) redis.UniversalClient {
	o := c.options()
	o.ClusterSlots = func(ctx context.Context) ([]redis.ClusterSlot, error) {
		return primary().admin.ClusterSlots(ctx).Result() //nolint:staticcheck // The option needs this format.
	}
	return redis.NewClusterClient(o)
}

func (c *cluster) switchOver() {
	var asked time.Time
	await(c.t, "promotion", func() error {
		err := promoted(c.shard[1:])
		if err != nil && time.Since(asked) > 6*time.Second { // Redis abandons an attempt after 5 s.
			asked = time.Now()
			err = errors.Join(err, c.shard[1].admin.ClusterFailover(c.t.Context()).Err())
		}
		return err
	})
}

func (c *cluster) elect(candidates []*node) {
	for _, n := range candidates {
		n.set("cluster-replica-no-failover", "no")
	}
	await(c.t, "promotion", func() error { return promoted(candidates) })
	for _, n := range candidates {
		n.set("cluster-replica-no-failover", "yes")
	}
}

func promoted(candidates []*node) error {
	for _, n := range candidates {
		if strings.Contains(n.replication(), "role:master") {
			return nil
		}
	}
	return errors.New("all candidates are still replicas")
}

// isolate also raises the primary's own timeout. It would otherwise stop serving at about the time
// of the promotion.
func (c *cluster) isolate() (undo func()) {
	c.shard[0].set("cluster-node-timeout", patience.Milliseconds())
	c.bus.isolated.Store(int64(c.shard[0].Port()))
	return func() {
		c.bus.isolated.Store(0)
		c.shard[0].set("cluster-node-timeout", nodeTimeout)
	}
}

// inShard returns a name that begins with prefix and belongs to the given one of the three shards.
//
// Source: CRC16 (XMODEM), https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/
func inShard(shard int, prefix string) string {
	const slots = 16384
	for i := 0; ; i++ {
		name := prefix + "-" + strconv.Itoa(i)
		var crc uint16
		for _, b := range []byte(name) {
			crc ^= uint16(b) << 8
			for range 8 {
				crc = crc<<1 ^ (crc>>15)*0x1021
			}
		}
		if int(crc%slots)/(slots/3) == shard {
			return name
		}
	}
}
