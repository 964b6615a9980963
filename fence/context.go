package fence

import (
	"context"
	"errors"

	"github.com/holdfast-go/holdfast/internal/grants"
)

// NewContext returns a copy of ctx that carries g. Work that received its grant by other means
// than a lock of its own, say from a request's headers, calls it. stale is called by [Report] when
// a storage refuses g, at once and on the goroutine that was refused; nil means nobody wants to know.
//
// Grants nest: From and Require see the innermost one only, For and Grants see the outer ones too.
// A Grant without a token (0 or less) hides those around it from From, Require and Grants; For
// still finds them.
func NewContext(ctx context.Context, g Grant, stale func(*StaleError)) context.Context {
	return grants.With(ctx, grants.Grant{Name: g.Name, Token: int64(max(g.Token, 0)), Owner: g.Owner, Holder: remoteHolder(stale)})
}

// remoteHolder stands for a lock of which the program has only the grant. It may be nil.
type remoteHolder func(*StaleError)

func (remoteHolder) Released() bool { return false }

func (h remoteHolder) Refused(err error) {
	if stale, ok := errors.AsType[*StaleError](err); ok && h != nil {
		h(stale)
	}
}

func grantOf(g *grants.Grant) Grant {
	return Grant{Name: g.Name, Token: Token(g.Token), Owner: g.Owner}
}

// From returns the token of the innermost lock in ctx, 0 if there is no lock or it has no token.
// Under several locks see [For] and [Grants]. The token stays in the context
// after the lease has ended: that is what the storage is there to refuse.
func From(ctx context.Context) Token {
	if g := grants.Innermost(ctx); g != nil {
		return Token(g.Token)
	}
	return 0
}

// For returns the token of the lock of that name that ctx is under, however many
// other locks were taken inside it. It is 0 if there is none.
func For(ctx context.Context, name string) Token {
	if g := grants.Named(ctx, name); g != nil {
		return Token(g.Token)
	}
	return 0
}

// Require returns the grant of the innermost lock that ctx is under, or
// [ErrMissing] where [From] gives 0. A storage that starts with it cannot be
// called without a lock by mistake. Work under several locks has more: see [Grants].
func Require(ctx context.Context) (Grant, error) {
	if g := grants.Innermost(ctx); g != nil {
		return grantOf(g), nil
	}
	return Grant{}, ErrMissing
}

// Grants returns all grants that a storage has to check before work with ctx may write: those of
// all exclusive locks that ctx is under, the outermost first. The error is that of [Require].
// [Gate], sqlfence and redisfence do this by themselves. These outer locks are left out:
//
//   - The lock of a leader, a job, guard.OncePer or guard.Remember, if there is another inside it. It says who
//     runs, and all transactions of that work would take turns on its mark.
//   - The locks around httpguard.Idempotent, if there is another inside the handler. They may have a new name for each request.
//   - A lock whose work has returned without losing it, while the work under the innermost lock goes on. That is
//     never known of a grant from [NewContext].
//   - A lock that [By] has not selected, or that has the same name as one inside it.
func Grants(ctx context.Context) ([]Grant, error) {
	counting := grants.Counting(ctx)
	if counting == nil {
		return nil, ErrMissing
	}
	all := make([]Grant, len(counting))
	for i := range counting {
		all[i] = grantOf(&counting[i])
	}
	return all, nil
}

// By returns a copy of ctx that is fenced only by the locks of these names, and by those that are taken
// inside it. The last name is the innermost then. If ctx is not under all of them, storages will return [ErrMissing].
func By(ctx context.Context, names ...string) context.Context {
	if len(names) == 0 {
		return NewContext(ctx, Grant{}, nil)
	}
	selected := make([]grants.Grant, len(names))
	for i, name := range names {
		g := grants.Named(ctx, name)
		if g == nil || g.Token == 0 {
			return NewContext(ctx, Grant{}, nil)
		}
		selected[i] = *g
	}
	return grants.Only(ctx, selected)
}

// Report tells the lock under which ctx runs that a storage refused its token,
// so that its observers see it, and returns err unchanged. Storages pass what
// Check said through it, once per refusal:
//
//	return fence.Report(ctx, fence.Check(mark, grant))
//
// Nothing is told if err holds no [*StaleError] (nil among others), or ctx
// carries no grant of the name in it. Hold no lock that the callback might need.
func Report(ctx context.Context, err error) error {
	if stale, ok := errors.AsType[*StaleError](err); ok {
		if g := grants.Named(ctx, stale.Name); g != nil {
			g.Holder.Refused(stale)
		}
	}
	return err
}
