//go:build unix

package compat_test

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

var increment = protocol.Request{Op: protocol.Increment}

// counter drives replicas that increment one saved value again and again.
type counter struct {
	*pair
	killed    map[*replica]bool
	confirmed []protocol.Event
	sent      int // writes, confirmed or not
}

// step handles the next event. It returns that of a holder which is about to write, and else nil.
func (c *counter) step() *protocol.Event {
	e := c.next()
	if e.Entered {
		return &e
	}
	if e.Count > 0 {
		c.confirmed = append(c.confirmed, e)
	}
	if r := c.calls[e.ID]; !c.killed[r] {
		r.start(increment)
	}
	return nil
}

func (c *counter) write(holder *protocol.Event) {
	c.sent++
	require.NoError(c.t, c.calls[holder.ID].Send(protocol.Request{ID: holder.ID, Op: protocol.Leave}))
}

// advance lets n more increments be confirmed, and returns the next holder before it writes.
func (c *counter) advance(n int) *protocol.Event {
	for goal, start := len(c.confirmed)+n, time.Now(); ; {
		require.Less(c.t, time.Since(start), timeout, "the counter does not advance")
		switch holder := c.step(); {
		case holder == nil:
		case len(c.confirmed) >= goal:
			return holder
		default:
			c.write(holder)
		}
	}
}

func TestNoConfirmedIncrementIsLost(t *testing.T) {
	current.replicaBinary(t) // Parallel tests must not build it.
	for kind, start := range map[string]func(*testing.T) store{
		"redis": startRedis, "redlock": startRedlock, "etcd": startEtcd,
		"postgres": func(t *testing.T) store { return startPostgres(t, current) },
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			countUnderFaults(t, start(t), current)
		})
	}
}

// countUnderFaults runs replicas of the versions in turn.
func countUnderFaults(t *testing.T, s store, versions ...version) {
	const between = 10 // increments between two faults
	c := &counter{pair: newPair(t), killed: map[*replica]bool{}}
	for i := range 4 {
		c.startReplica(s, versions[i%len(versions)]).start(increment)
	}
	for _, duringWrite := range []bool{false, true} {
		holder := c.advance(between)
		if duringWrite {
			c.write(holder)
		}
		c.calls[holder.ID].kill()
		c.killed[c.calls[holder.ID]] = true
		c.startReplica(s, version(c.calls[holder.ID].label)).start(increment)

		// The frozen holder sends its stale value after the others have moved on: first while one of
		// them is about to write, then right after such a write.
		frozen := c.advance(between)
		require.NoError(t, c.calls[frozen.ID].Freeze())
		holder = c.advance(between)
		if duringWrite {
			c.write(holder)
		}
		require.NoError(t, c.calls[frozen.ID].Thaw())
		assert.Zero(t, c.leave(*frozen).Count, "the write of a former holder was confirmed")
		c.calls[frozen.ID].start(increment)
		if !duringWrite {
			c.write(holder)
		}
	}
	c.advance(between)

	slices.SortFunc(c.confirmed, func(a, b protocol.Event) int { return cmp.Compare(a.Token, b.Token) })
	count := 0
	for _, e := range c.confirmed {
		require.Greater(t, e.Count, count, "a confirmed increment was lost")
		count = e.Count
	}
	assert.LessOrEqual(t, count, c.sent, "the counter has more increments than were sent")
	t.Logf("%d writes sent, %d confirmed, counter at %d", c.sent, len(c.confirmed), count)
}
