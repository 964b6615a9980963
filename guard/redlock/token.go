package redlock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// align raises grants that came too late to count to the token of the majority,
// in the background, so that all nodes tell the same of the holder.
func (q *quorum) align(grants <-chan reply, token fence.Token, counted []reply) {
	for {
		select {
		case a := <-grants:
			if a.lease.Token < token && !slices.ContainsFunc(counted, func(c reply) bool { return c.node == a.node }) {
				go func() {
					ctx, cancel := context.WithTimeoutCause(untraced.Background, q.limitFor(a.lease.TTL), errNodeLimit)
					defer cancel()
					a.lease.Token = token
					_, _ = a.node.renew(ctx, a.lease)
				}()
			}
		default:
			return
		}
	}
}

// writeBack makes the highest token that was returned the one of a majority. It
// goes only to nodes whose grant was seen, and they check the owner: a grant that
// was not seen may have been made after another owner's.
func (q *quorum) writeBack(ctx context.Context, r guard.Request, v *votes) (fence.Token, error) {
	var highest fence.Token
	for _, a := range v.leases {
		highest = max(highest, a.lease.Token)
	}
	b := q.askSome(ctx, r.TTL, v.leases, func(ctx context.Context, n *node, l guard.Lease) reply {
		l.Token = highest
		stored, err := n.renew(ctx, l)
		if err == nil && stored.Token != highest { // another grant of this owner: a copy of the request came late
			err = fmt.Errorf("%w: it has token %d", errOtherGrant, stored.Token)
		}
		return reply{lease: l, err: err}
	})
	var stored votes
	why := b.collect(ctx, func(a reply) bool {
		stored.add(a)
		return len(stored.leases) >= q.need || len(stored.leases)+len(v.leases)-stored.answers < q.need
	})
	if why == nil && len(stored.leases) < q.need {
		why = stored.failure(guard.Lease{Request: r}, len(q.nodes), q.need)
	}
	return highest, why
}

// errOtherGrant keeps a node from counting for a token that it does not have. A
// second copy of a request may have been granted there, higher, after the first
// grant had ended.
var errOtherGrant = errors.New("guard: the node made another grant")

// proposal is a token ahead of most nodes' clocks when they decide, so that these return it. above
// is one that a failed round asks for; a token of a node whose clock is far ahead counts for nothing.
func (q *quorum) proposal(now time.Time, above fence.Token) fence.Token {
	ahead := make([]int64, len(q.nodes))
	for i, n := range q.nodes {
		ahead[i] = n.ahead.Load()
	}
	slices.Sort(ahead)
	most := now.Add(time.Duration(ahead[q.need-1]))
	if above > fence.Token(most.Add(time.Minute).UnixMicro()) {
		above = 0
	}
	return max(fence.Token(most.Add(proposalSlack).UnixMicro()), above)
}

// proposalSlack covers what a request may take to a node more often than not.
const proposalSlack = 5 * time.Millisecond
