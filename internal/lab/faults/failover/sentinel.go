package failover

import (
	"context"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// These are values of down-after-milliseconds, during an election and at other times.
const downSoon, downNever = 1000, 600_000

type sentinel struct {
	t                testing.TB
	watch            *redistest.Watch
	nodes, sentinels []*node
}

func startSentinel(t testing.TB, s Scenario) (coordinator, []*node) {
	w := redistest.Sentinel(t, s.Replicas, downNever, accountArgs...)
	c := &sentinel{t, w, newNodes(t, w.Servers, logIn), newNodes(t, w.Sentinels)}
	for _, n := range c.sentinels {
		// By default an old primary rejoins after 10 s or more, and a stalled Sentinel pauses for 30 s.
		n.do("SENTINEL", "DEBUG", "info-period", 500, "publish-period", 500, "tilt-period", 1000)
	}
	return c, c.nodes
}

func (c *sentinel) set(setting string, value int) {
	for _, n := range c.sentinels {
		n.do("SENTINEL", "SET", redistest.Watched, setting, value)
	}
}

func (c *sentinel) client() redis.UniversalClient {
	o := c.watch.Options()
	o.Username, o.Password = user, password
	return redis.NewFailoverClient(o)
}

// lateClient imitates an endpoint whose DNS record follows the primary.
func (c *sentinel) lateClient(primary func() *node) redis.UniversalClient {
	return primary().Client(c.t, logIn, func(o *redis.Options) {
		o.Dialer = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, primary().Addr())
		}
	})
}

func (c *sentinel) switchOver() {
	c.sentinels[0].do("SENTINEL", "FAILOVER", redistest.Watched)
	c.awaitPromotion()
}

func (c *sentinel) elect(candidates []*node) {
	for _, n := range c.nodes[1:] {
		if !slices.Contains(candidates, n) {
			n.set("replica-priority", 0)
		}
	}
	c.set("failover-timeout", 4000) // A split vote is repeated after twice this time.
	c.set("down-after-milliseconds", downSoon)
	c.awaitPromotion()
	c.set("down-after-milliseconds", downNever)
}

func (c *sentinel) awaitPromotion() {
	await(c.t, "promotion", func() error {
		for i := range c.sentinels {
			if c.watch.Current(i) == c.nodes[0].Server {
				return fmt.Errorf("sentinel %d names the old primary", i)
			}
		}
		return nil
	})
}

func (c *sentinel) isolate() (undo func()) {
	old := c.nodes[0]
	old.do("ACL", "SETUSER", "default", "off")
	old.do("CLIENT", "KILL", "USER", "default")
	return func() {
		old.do("ACL", "SETUSER", "default", "on")
		old.do("CLIENT", "KILL", "USER", "default")
	}
}
