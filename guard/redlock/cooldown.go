package redlock

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// shortTTL is a TTL that every node grants. The restart grace outlasts it, so a cool-down that is
// no longer needs no repair.
const shortTTL = time.Second

// lasting reports whether s may be a leftover that a node keeps for long after it missed a release
// or a Break, as opposed to the lease of a round that is about to be undone.
func lasting(s guard.State) bool { return s.Rests || s.RetryIn > time.Minute }

// sameCoolDown compares results by value, since a refusal need not have their token.
func sameCoolDown(a, b guard.State) bool {
	return a.Rests && b.Rests && a.Value == b.Value && (a.Value != "" || a.Token == b.Token)
}

// coolDown returns the cool-down with which a majority has refused, if it is worth repairing.
func (t *tally) coolDown() (guard.State, bool) {
	h, same := t.commonest()
	if same < t.quorum.need {
		return guard.State{}, false
	}
	return h.State, h.Rests && h.RetryIn > shortTTL
}

// repairCoolDown repairs the nodes that did not refuse the round with the cool-down of the majority, if there is one.
func (r *round) repairCoolDown(ctx context.Context) {
	want, ok := r.coolDown()
	if !ok {
		return
	}
	want.Name = r.request.Name
	r.quorum.history.forgetRivals(want.Name)
	behind := r.nodes(accepted)
	for s := range r.all(refused) {
		replaceable := !s.held.Foreign && (s.held.Rests || !lasting(s.held.State))
		if replaceable && !sameCoolDown(s.held.State, want) {
			behind = append(behind, s.node)
		}
	}
	r.quorum.repairCoolDown(ctx, want, behind)
}

// repairCoolDown copies a cool-down to nodes. It waits a moment for them, since the process may be
// about to end. The next reader makes up for a failure.
func (q *quorum) repairCoolDown(ctx context.Context, want guard.State, nodes []*node) {
	if len(nodes) == 0 {
		return
	}
	detached, stop := context.WithTimeoutCause(context.WithoutCancel(ctx), 5*q.limitFor(guard.MaxTTL), errNodeLimit)
	ctx, done := briefly(ctx)
	go func() {
		defer done()
		defer stop()
		var copies sync.WaitGroup
		for _, n := range nodes {
			if n.mirrors() {
				copies.Go(func() { q.repairCoolDownOn(detached, want, n) })
			}
		}
		copies.Wait()
	}()
	<-ctx.Done()
}

// repairCoolDownOn takes a short lease on n, gives it the token of the cool-down, checks that a majority
// still has the cool-down, and only then releases the lease into it. So a concurrent Break either
// finds the copy or makes the check fail; see [quorum.Break].
func (q *quorum) repairCoolDownOn(ctx context.Context, want guard.State, n *node) {
	var before []guard.State
	err := askPart(n, func(i guard.Inspector) (err error) {
		before, _, err = i.Inspect(ctx, want.Name)
		return err
	})
	if err != nil || len(before) > 0 && sameCoolDown(before[0], want) {
		return
	}
	want, ok := q.confirmCoolDown(ctx, want)
	if !ok {
		return
	}
	if len(before) > 0 && before[0].Rests { // It was seen before that of the majority, so it is not a newer one.
		_ = askPart(n, func(i guard.Inspector) error { return i.Break(ctx, want.Name, before[0].Token) })
	}
	r := guard.Request{Name: want.Name, Owner: ownerOf(rand.Text(), 1), TTL: shortTTL, Label: want.Holder, Trace: want.Trace, Grace: true}
	token, err := n.acquireForRepair(ctx, r, nil)
	if err != nil {
		if !storekit.LeftNothing(r, err) {
			n.clean(guard.Lease{Request: r})
		}
		return
	}
	l := guard.Lease{Request: r, Token: token}
	if n.mirror(ctx, r, want.Token) == nil {
		if current, ok := q.confirmCoolDown(ctx, want); ok && current.Token == want.Token {
			l.Rest, l.Value = current.RetryIn.Truncate(time.Millisecond), current.Value
		}
	}
	_ = n.release(ctx, l)
}

// confirmCoolDown returns the present state of a cool-down, if a majority has it.
func (q *quorum) confirmCoolDown(ctx context.Context, want guard.State) (guard.State, bool) {
	t, err := q.askMajority(ctx, named(want.Name), q.nodes, func(ctx context.Context, n *node) answer {
		a := n.inspect(ctx, want.Name)
		if a.err == nil && !slices.ContainsFunc(a.states, func(s guard.State) bool { return sameCoolDown(s, want) }) {
			a.err = guard.ErrLost
		}
		return a
	})
	if err != nil {
		return want, false
	}
	holders := t.holders()
	if len(holders) == 0 {
		return want, false
	}
	holders[0].Name = want.Name
	return holders[0], true
}
