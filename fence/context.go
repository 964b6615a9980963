package fence

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// granted is a context that carries a grant: one object instead of a value
// context and what it points to.
type granted struct {
	context.Context
	grant Grant
	stale func(*StaleError)
	with  *granted // another one that counts as well, see By

	index map[string]*granted // all grants of the context by name; only By sets it
}

// grantKey has no name of its own, so that package guard can recognize it. Its contexts make their
// grant only when it is asked for.
type grantKey = [0]Grant

// Value gives the grant to innermost.
func (c *granted) Value(key any) any {
	if key == (grantKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// String keeps the owner out of a printed context.
func (c *granted) String() string { return fmt.Sprintf("%v.fence(%v)", c.Context, c.grant) }

func innermost(ctx context.Context) *granted {
	c, _ := ctx.Value(grantKey{}).(*granted)
	return c
}

// named is the innermost grant of name, nil if ctx carries none.
func named(ctx context.Context, name string) *granted {
	c := innermost(ctx)
	for c != nil && c.grant.Name != name {
		if c.index != nil {
			return c.index[name]
		}
		c = innermost(c.Context)
	}
	return c
}

// NewContext returns a copy of ctx that carries g. A lock calls it for its work;
// work that received its grant by other means, say from a request's headers, may
// call it too. stale is called by [Report] when a storage refuses g, at once and
// on the goroutine that was refused; nil means nobody wants to know.
//
// Grants nest: From and Require see the innermost one only, For sees all of them. So an
// innermost Grant without a token (0 or less) hides the others from From and Require; For
// still finds them.
func NewContext(ctx context.Context, g Grant, stale func(*StaleError)) context.Context {
	g.Token = max(g.Token, 0)
	return &granted{Context: ctx, grant: g, stale: stale}
}

// From returns the token of the innermost lock in ctx, 0 if there is no lock or it has no token.
// Under guard.All that is one of several: see [For] and [Grants]. The token stays in the context
// after the lease has ended: that is what the storage is there to refuse.
func From(ctx context.Context) Token {
	if c := innermost(ctx); c != nil {
		return c.grant.Token
	}
	return 0
}

// For returns the token of the lock of that name that ctx is under, however many
// other locks were taken inside it. It is 0 if there is none.
func For(ctx context.Context, name string) Token {
	if c := named(ctx, name); c != nil {
		return c.grant.Token
	}
	return 0
}

// Require returns the grant of the innermost lock that ctx is under, or
// [ErrMissing] where [From] gives 0. A storage that starts with it cannot be
// called without a lock by mistake. Work under guard.All has several: see [Grants].
func Require(ctx context.Context) (Grant, error) {
	if c := innermost(ctx); c != nil && c.grant.Token > 0 {
		return c.grant, nil
	}
	return Grant{}, ErrMissing
}

// Grants returns all grants that a storage has to check before work with ctx may write: those of
// all names under guard.All, else the one that [Require] returns. The error is that of Require.
// [Gate], sqlfence and redisfence do this by themselves.
func Grants(ctx context.Context) ([]Grant, error) {
	if _, err := Require(ctx); err != nil {
		return nil, err
	}
	var all []Grant
	for c := innermost(ctx); c != nil; c = c.with {
		all = append(all, c.grant)
	}
	slices.Reverse(all)
	return all, nil
}

// By returns a copy of ctx that is fenced by the locks of these names, for work under locks that
// were taken one inside the other: without it only the innermost one counts. The last one is
// the innermost then. If ctx is not under all of them, storages will return [ErrMissing].
func By(ctx context.Context, names ...string) context.Context {
	index := make(map[string]*granted, len(names))
	for c := innermost(ctx); c != nil; c = innermost(c.Context) {
		if index[c.grant.Name] == nil {
			index[c.grant.Name] = c
		}
	}
	var last *granted
	for _, name := range names {
		c := index[name]
		if c == nil || c.grant.Token == 0 {
			last = nil
			break
		}
		last = &granted{ctx, c.grant, c.stale, last, index}
	}
	if last == nil {
		return NewContext(ctx, Grant{}, nil)
	}
	return last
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
		if c := named(ctx, stale.Name); c != nil && c.stale != nil {
			c.stale(stale)
		}
	}
	return err
}
