package redlock

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// poll asks all nodes and returns the token on which a majority agrees.
func (q *quorum) poll(ctx context.Context, r guard.Request, v *votes) (fence.Token, error) {
	var agreed atomic.Int64
	grants := make(chan reply, len(q.nodes))
	for _, n := range q.nodes {
		n.expect(r.Owner)
	}
	b := q.ask(ctx, r.TTL, func(ctx context.Context, n *node) reply {
		l, err := n.acquire(ctx, r)
		if err == nil {
			grants <- reply{node: n, lease: l}
			if t := agreed.Load(); t != 0 {
				q.align(grants, fence.Token(t), nil)
			}
		}
		return reply{lease: l, err: err}
	})
	why := b.collect(ctx, func(a reply) bool {
		v.add(a)
		token, granted := v.leading()
		pending := len(q.nodes) - v.answers
		if len(v.held) > 0 && q.silent(v) {
			return true // rivals will ask again, and so will we
		}
		tokensDiffer := granted >= q.need && token.votes < q.need
		if tokensDiffer && q.silent(v) {
			return true // A write-back settles the token sooner than a silent node would.
		}
		if final := countPermanent(v.errs); granted+pending < q.need && final < q.need && final+pending >= q.need {
			return false // The remaining nodes decide whether this is an outage or final.
		}
		best := token.votes + pending // no other value can still win more
		return token.votes >= q.need || (granted+pending < q.need && v.clear(len(q.nodes), q.need)) || (best < q.need && granted >= q.need)
	})
	token, granted := v.leading()
	switch {
	case why != nil:
	case token.votes >= q.need:
	case granted >= q.need:
		token.value, why = q.writeBack(ctx, r, v)
		if why == nil {
			q.align(grants, token.value, v.leases)
			agreed.Store(int64(token.value))
			q.align(grants, token.value, nil)
		}
	default:
		if _, ok := v.coolDown(q.need); ok {
			q.linger(ctx, b, v)
		}
		why = v.verdict(r.Name, len(q.nodes), q.need)
	}
	if why != nil {
		b.cancel()
	}
	return token.value, why
}

// silent reports whether all nodes that have not answered are known to be silent.
func (q *quorum) silent(v *votes) bool {
	for _, n := range q.nodes {
		if _, answers := n.patience(); answers && !slices.Contains(v.from, n) {
			return false
		}
	}
	return true
}
