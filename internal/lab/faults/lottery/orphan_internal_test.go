package lottery

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// guardDouble sends the requests that a Guard might, right or wrong, and lets the judge look in between.
type guardDouble struct {
	*game
	t       *testing.T
	server  *memstore.Store
	store   guard.Store
	request guard.Request
}

func (d guardDouble) acquire() guard.Lease {
	l, err := d.store.Acquire(d.t.Context(), d.request)
	require.NoError(d.t, err)
	return l
}

// ask sends a request that gets no answer.
func (d guardDouble) ask() { _, _ = d.store.Acquire(ended(), d.request) }

// arrive lets the server grant a request that the network has delayed.
func (d guardDouble) arrive() {
	r := d.request
	r.Label = r.Owner
	_, err := d.server.Acquire(d.t.Context(), r)
	require.NoError(d.t, err)
}

func (d guardDouble) release(l guard.Lease) { require.NoError(d.t, d.store.Release(d.t.Context(), l)) }

func (d guardDouble) failToRelease(l guard.Lease) { require.Error(d.t, d.store.Release(ended(), l)) }

func ended() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func TestALeaseIsOrphanedIfItsGuardNeverAsksAboutItAgain(t *testing.T) {
	for name, tc := range map[string]struct {
		play     func(d guardDouble)
		orphaned bool
	}{
		"a lease that is released": {play: func(d guardDouble) {
			l := d.acquire()
			d.look()
			d.release(l)
		}},
		"a lease that is never released": {orphaned: true, play: func(d guardDouble) {
			d.acquire()
			d.look()
		}},
		"a lease that Close has reported": {play: func(d guardDouble) {
			d.acquire()
			d.look()
			d.lives[0].closed = false
		}},
		"a lease whose release has failed": {play: func(d guardDouble) {
			d.failToRelease(d.acquire())
			time.Sleep(2 * releasePause)
			d.look()
		}},
		"a cool-down": {play: func(d guardDouble) {
			l := d.acquire()
			l.Rest = time.Hour
			d.release(l)
			d.look()
		}},
		"a late grant that is abandoned": {play: func(d guardDouble) {
			d.ask()
			d.arrive()
			d.look()
			d.release(guard.Lease{Request: d.request})
		}},
		"a late grant that is forgotten": {orphaned: true, play: func(d guardDouble) {
			d.ask()
			d.arrive()
			d.look()
		}},
		"a late grant after a lease whose release has failed": {orphaned: true, play: func(d guardDouble) {
			d.failToRelease(d.acquire())
			time.Sleep(2 * d.request.TTL)
			d.arrive()
			d.look()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server, g := memstore.New(), newGame(&Play{On: Memory}, &memory{})
				g.inspector, g.leases, g.lives = server, []*leases{newLeases()}, []process{{closed: true}}
				request := guard.Request{Name: "x", Owner: strings.Repeat("a", 22), TTL: time.Minute}
				tc.play(guardDouble{g, t, server, guard.Stack(server, g.leases[0].layer), request})
				g.judgeOrphans()
				assert.Equal(t, tc.orphaned, len(g.found) > 0, g.found)
			})
		})
	}
}

// These are the plays in which replicas poll a name while single connections stall.
func TestLateRequestsLeaveNoLease(t *testing.T) {
	played := 0
	for seed := uint64(1); played < 60; seed++ {
		p := New(Memory, seed)
		if slices.ContainsFunc(p.Calls, func(c Call) bool { return c.Verb != Try }) {
			continue
		}
		played++
		assert.Empty(t, playMemory(t, p).found, "memory/%d", seed)
	}
}
