package redlock

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/keyspace"
	"github.com/holdfast-go/holdfast/guard/internal/probe"
)

// This file finds nodes that share their keys. Addresses cannot show that: one server may have several, and its databases have
// the same. Such nodes keep exclusion, since any two majorities still share a server, but they fail together.

// introductionTime is how long the first grant of a quorum waits for the nodes outside its majority. Without their
// answers, a process that takes only one lock would find the mistake by chance.
const introductionTime = 50 * time.Millisecond

// findSharedKeys reports each node that sees the locks of another. It works on any kind of node.
func (q *quorum) findSharedKeys(ctx context.Context) (found guard.Findings) {
	stores := make([]guard.Store, len(q.nodes))
	for i, n := range q.nodes {
		stores[i] = n.Store
	}
	for _, pair := range probe.Overlaps(ctx, stores, shortTTL) {
		err := sharedKeysError(q.nodes[pair[0]], q.nodes[pair[1]])
		found = append(found, guard.Finding{Topic: "connection", Text: "the nodes are not independent", Err: err})
	}
	return found
}

// checkIndependence sends no request. It goes by what the nodes have learnt about their servers.
func (r *round) checkIndependence(ctx context.Context) error {
	q := r.quorum
	if !q.introduced.Load() && !q.introduced.Swap(true) {
		r.awaitIntroductions(ctx)
	}
	var room [5]keyspace.ID
	ids := room[:0]
	for _, n := range q.nodes {
		id := n.keyspaceOf(r.request.Name)
		if same := slices.Index(ids, id); same >= 0 && id != (keyspace.ID{}) {
			return sharedKeysError(q.nodes[same], n)
		}
		ids = append(ids, id)
	}
	return nil
}

// awaitIntroductions waits for the nodes that can say where their keys are. It leaves the caller nine tenths of its time.
func (r *round) awaitIntroductions(ctx context.Context) {
	limit := min(introductionTime, r.request.TTL/10)
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/10)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	knowsKeyspace := func(s *slot) bool { return s.node.keyspace != nil }
	_ = r.collect(ctx, func() bool { return r.countIf(pending, knowsKeyspace) == 0 }) // A later round sees the others.
}

// keyspaceOf is zero for a node that has stopped answering, since its server may have moved to another node's address.
func (n *node) keyspaceOf(name string) keyspace.ID {
	if n.keyspace == nil || !n.serving.Load() {
		return keyspace.ID{}
	}
	return keyspace.Of(n.keyspace, name)
}

func sharedKeysError(a, b *node) error {
	return fmt.Errorf("%w: nodes %d and %d share their keys, so they are one server or one Cluster; "+
		"give each node an independent server, or use that server or Cluster as one store without a Redlock",
		guard.ErrUnsupported, a.number, b.number)
}
