package redisstore

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// This file judges a repeated release that has not found its lease. Its first copy may have ended that lease, so only
// another holder that came in before the first copy proves a loss.

// missingLease is a lease that its release has not found.
type missingLease struct {
	store *Store
	lease guard.Lease
	lost  *guard.LostError
}

// confirmOverlap returns the loss if another holder came in before the release began, so that no unanswered copy can
// have let it in. If ctx ends first, the outcome is unknown.
func (m *missingLease) confirmOverlap(ctx context.Context, began time.Time) error {
	taken, err := m.takenBefore(ctx, began)
	switch {
	case err != nil:
		return context.Cause(ctx) // This is nil after any other error, since the lease is over either way.
	case taken:
		return m.lost
	}
	return nil
}

// takenBefore reports whether the server shows that another holder got the name after this lease and before t. It sends
// one request at most.
func (m *missingLease) takenBefore(ctx context.Context, t time.Time) (bool, error) {
	nextToken, tokensProveAGrant := firstForeignToken(&m.lease)
	if !tokensProveAGrant && m.lost.Reason == guard.LostGone { // Nobody has the name exclusively.
		return false, nil
	}
	v, err := m.store.look(ctx, m.lease.Name, "", false)
	if err != nil {
		return false, err
	}
	cameBefore := func(age time.Duration) bool {
		return guard.Until(t, age).After(time.Now()) // Until allows for the drift of the clocks.
	}

	// A token is never below the time of its grant. So the highest one dates the last grant, even if its holder has left.
	wasGrantedAgain := tokensProveAGrant && v.clock.Mark >= nextToken
	if wasGrantedAgain && cameBefore(v.clock.Time.Sub(timeOf(v.clock.Mark))) {
		return true, nil
	}
	return slices.ContainsFunc(v.holders, func(h seen) bool { return !h.Rests && cameBefore(h.Age) }), nil
}

// firstForeignToken returns the lowest token that only a later grant than l can have stored. There is none for a permit,
// which has no token, or on a node of a Redlock, which may have granted l with a token that the holder never saw.
func firstForeignToken(l *guard.Lease) (token fence.Token, exists bool) {
	if l.Places > 0 || l.Nodes > 0 {
		return 0, false
	}
	token = l.Token + guard.TokensPerGrant
	if l.Keep { // A renewal whose answer was lost may have reserved more tokens.
		token += guard.KeptTokens
	}
	return token, true
}
