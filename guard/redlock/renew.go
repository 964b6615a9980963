package redlock

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// Renew extends the lease on a majority. A node that has lost it is repaired once a majority has confirmed this
// renewal, and does not count for it. Only a reservation waits a moment for the other nodes.
func (q *quorum) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	if ctx.Err() != nil {
		return guard.Lease{}, context.Cause(ctx)
	}
	q.rounds.Delete(l.Owner) // The renewal and its repairs outdate what the nodes have answered to the round.
	q.repairs.begin(l.Owner) // A release from now on stops those repairs.
	defer q.repairs.end(l.Owner)

	began, t := time.Now(), q.newTally(q.nodes)
	t.enter(renews, l.Request)
	t.ask(ctx, l.TTL, func(ctx context.Context, s *slot) answer { return s.renew(ctx, l) })
	if err := t.collect(ctx, t.decided); err != nil {
		t.cancel()
		return guard.Lease{}, err
	}
	if t.count(accepted) < q.need {
		return guard.Lease{}, t.failure(l)
	}
	renewed := l // The slower nodes are still being asked about l.
	renewed.Since, renewed.Until, renewed.Waiters = began, guard.Until(began, l.TTL), t.othersWait()
	for s := range t.all(accepted) { // A node guarantees no more than its restart grace covers.
		if s.until.Before(renewed.Until) {
			renewed.Until = s.until
		}
	}
	if !reserves(l) {
		t.repairLeases(renewed)
		return renewed, nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Until(l.Until)/2) // The holder still goes by the old end of its lease.
	defer cancel()
	t.linger(ctx)
	awaitRepairs(ctx, t.repairLeases(renewed))
	return renewed, nil
}

// reserves reports whether renewing l asks for a longer term than its present one, as
// [guard.OncePer] does. Such a lease has to outlive its process, which alone could repair a node
// that has missed the renewal.
func reserves(l guard.Lease) bool {
	return l.TTL > shortTTL && guard.Until(l.Since, l.TTL).After(l.Until)
}
