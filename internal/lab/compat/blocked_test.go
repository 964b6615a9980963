package compat_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

// startNodeReaders starts a replica on each Redis server of the pair's store, which sees that server alone.
func (p *pair) startNodeReaders() []*replica {
	var readers []*replica
	for address := range strings.SplitSeq(p.store.address, ",") {
		readers = append(readers, p.startReplica(store{"redis", address}, current))
	}
	return readers
}

// awaitHolder returns once r sees the other replica hold the lock.
func (r *replica) awaitHolder(other *replica) {
	r.pair.t.Helper()
	poll(r.pair.t, other.label+" holds the lock", func() bool {
		return slices.Contains(r.call(inspect).Holders, other.label)
	})
}

func TestAHolderLearnsThatItKeptAReleaseWaiting(t *testing.T) {
	doObserved := protocol.Request{Op: protocol.DoObserved}
	doObservedAlone := protocol.Request{Op: protocol.DoObserved, Name: []string{"uncontended"}}
	eachRelease(t, func(t *testing.T, old version) {
		for _, s := range []store{startRedis(t), startRedlock(t)} {
			p := startPair(t, s, current, old)
			assert.Zero(t, p.leave(p.a.enter(doObservedAlone)).Count, "%v without a waiter", s)

			// Any majority of a Redlock may confirm the release, so each node must have seen the waiter behind the lease.
			nodes := p.startNodeReaders()
			holder := p.a.enter(doObserved)
			for _, node := range nodes {
				node.awaitHolder(p.a)
			}
			waiter := p.b.start(do)
			for _, node := range nodes {
				node.awaitQueued(p.b)
			}
			assert.Equal(t, 1, p.leave(holder).Count, "%v with a waiter", s)
			p.leave(p.next(waiter))
		}
	})
}
