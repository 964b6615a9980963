package compat_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func TestARedlockExcludesReplicasOfReleases(t *testing.T) {
	eachRelease(t, func(t *testing.T, old version) { mix(t, startRedlock(t), old, exclusion) })
}

// The current replicas never leave their queue empty, so a release is served only if it shares that queue.
func TestARedlockServesReleasesBesideAQueue(t *testing.T) {
	const turns = 3
	eachRelease(t, func(t *testing.T, old version) {
		s, p := startRedlock(t), newPair(t)
		missing := map[*replica]int{p.startReplica(s, old): turns, p.startReplica(s, old): turns}
		first := p.startReplica(s, current)
		holder := first.enter(do)
		queued := p.queueUp(s, first, 4)
		for r := range missing {
			r.start(do)
		}
		for _, r := range append(queued, first) {
			missing[r] = turns
		}
		for began := time.Now(); len(missing) > 0; {
			require.Less(t, time.Since(began), timeout, "%d replicas starve", len(missing))
			r := p.calls[holder.ID]
			missing[r]--
			if missing[r] <= 0 {
				delete(missing, r)
			}
			require.Empty(t, p.unread, "two holders")
			p.leave(holder)
			r.start(do)
			next := p.next()
			require.Greater(t, next.Token, holder.Token)
			holder = next
		}
	})
}

func TestARedlockServesTheWaiterBehindKilledProcesses(t *testing.T) {
	s, p := startRedlock(t), newPair(t)
	first := p.startReplica(s, current)
	holder := first.enter(do)
	queued := p.queueUp(s, first, 5)
	for _, r := range queued[:4] {
		r.kill()
	}
	began := time.Now()
	p.leave(holder)
	next := p.next()
	assert.Same(t, queued[4], p.calls[next.ID])
	assert.Greater(t, next.Token, holder.Token)
	assert.Less(t, time.Since(began), tier.Bound(3*time.Second))
}

// queueUp starts current replicas that wait behind the holder, one after the other.
func (p *pair) queueUp(s store, holder *replica, count int) (queued []*replica) {
	for range count {
		r := p.startReplica(s, current)
		r.start(do)
		queued = append(queued, r)
		poll(p.t, "it is in the queue", func() bool { return len(holder.call(inspect).Queue) == len(queued) })
	}
	return queued
}
