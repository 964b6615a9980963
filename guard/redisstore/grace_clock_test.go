package redisstore_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// clockedServers are servers whose clocks a test advances, so that it need not wait for a restart grace.
type clockedServers struct {
	t       *testing.T
	servers []*redistest.Server
	offsets []time.Duration
}

// startClocked starts a server for each offset of a clock. They have been up for longer than their grace.
func startClocked(t *testing.T, offsets ...time.Duration) *clockedServers {
	t.Helper()
	c := &clockedServers{t, redistest.NodesWithClock(t, len(offsets), 0), offsets}
	c.advance(2 * time.Minute)
	return c
}

// advance returns once the uptime of each server has grown by d. A server reads its clock ten times a second.
func (c *clockedServers) advance(d time.Duration) {
	c.t.Helper()
	for i, s := range c.servers {
		rdb := s.Client(c.t)
		uptime := func() time.Duration {
			seconds, err := strconv.Atoi(rdb.InfoMap(c.t.Context(), "server").Item("Server", "uptime_in_seconds"))
			require.NoError(c.t, err)
			return time.Duration(seconds) * time.Second
		}
		want := uptime() + d
		c.offsets[i] += d
		s.SetClock(c.offsets[i])
		eventually(c.t, "the uptime has grown", func() bool { return uptime() >= want })
	}
}

func (c *clockedServers) restartEmpty(i int) {
	c.servers[i].Kill()
	c.servers[i].Restart()
}

// firstGrant advances the clocks until a new process gets the name for the longest TTL that the default grace allows.
func (c *clockedServers) firstGrant(open func() guard.Store) guard.Lease {
	c.t.Helper()
	const step, limit = 8 * time.Second, 2 * time.Minute
	for waited := time.Duration(0); ; waited += step {
		r := request("x")
		r.TTL = time.Minute
		l, err := open().Acquire(c.t.Context(), r)
		if err == nil {
			return l
		}
		require.Less(c.t, waited, limit, err)
		c.advance(step)
	}
}

func TestOnlyWithRestartGraceALeaseIsOverBeforeAnEmptyServerGrantsAgain(t *testing.T) {
	t.Parallel()
	for excludes, options := range map[bool][]redisstore.Option{true: {redisstore.RestartGrace()}, false: nil} {
		t.Run(fmt.Sprint("grace=", excludes), func(t *testing.T) {
			t.Parallel()
			c := startClocked(t, 0)
			open := func() guard.Store { return newStore(t, c.servers[0].Client(t), options...) }
			forgotten := c.firstGrant(open)
			for range 3 {
				c.restartEmpty(0)
				next := c.firstGrant(open)
				assert.Equal(t, excludes, next.Time.Sub(forgotten.Time) > forgotten.TTL)
				assert.Greater(t, next.Token, forgotten.Token)
				forgotten = next
			}
		})
	}
}

// unreachableNode grants nothing.
type unreachableNode struct{ guard.Store }

func (unreachableNode) Acquire(context.Context, guard.Request) (guard.Lease, error) {
	return guard.Lease{}, guard.ErrUnavailable
}

// The first grant has the token of the node whose clock is ahead. The next majority lacks that node, and its only
// member that knew the token has lost it.
func TestAfterADataLossARedlockKeepsOrderIfItsClocksDifferByLessThanTheGrace(t *testing.T) {
	t.Parallel()
	for ahead, rises := range map[time.Duration]bool{58 * time.Second: true, 10 * time.Minute: false} {
		t.Run(ahead.String(), func(t *testing.T) {
			t.Parallel()
			c := startClocked(t, ahead, 0, 0)
			without := func(unreachable int) func() guard.Store {
				return func() guard.Store {
					var nodes []guard.Store
					for _, s := range c.servers {
						nodes = append(nodes, newStore(t, s.Client(t)))
					}
					nodes[unreachable] = unreachableNode{nodes[unreachable]}
					store, err := redlock.New(nodes)
					require.NoError(t, err)
					return store
				}
			}
			first := c.firstGrant(without(2))
			c.restartEmpty(1)
			next := c.firstGrant(without(0))
			assert.Equal(t, rises, next.Token >= first.Token+guard.TokensPerGrant, "%d, then %d", first.Token, next.Token)
		})
	}
}
