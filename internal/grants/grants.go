// Package grants keeps the fencing grants of nested locks in a context, and decides which of them a storage checks.
// Package guard and the middlewares add to them, and package fence is their public form.
package grants

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-go/holdfast/internal/scope"
)

// Grant is a fence.Grant together with the lock that it comes from.
type Grant struct {
	Name  string
	Token int64 // It is 0 for a grant that only hides the others.
	Owner string

	Holder Holder
}

// Holder is the lock behind a [Grant]. Its methods may be called concurrently.
type Holder interface {
	// Refused reports that a storage has refused the grant with err, which is a *fence.StaleError.
	Refused(err error)

	// Released reports whether the work under the lock has returned, and has not lost the lock.
	Released() bool
}

// Key is the context key of the innermost [Layer].
type Key struct{ scope.Key }

// Layer is a context with the grants that were added in one step: that of one lock, or those of guard.All.
type Layer struct {
	context.Context

	// Yields says that these grants count only while no other layer is inside. It is for a lock that says who runs, as a
	// leader's does, and leaves the data to the locks inside it. Set it before the layer is used.
	Yields bool

	grants      []Grant // There is at least one, and the last is the innermost.
	single      [1]Grant
	byName      map[string]*Grant // It is nil for a single grant.
	hidesOthers bool              // No layer around this one counts.
}

// With returns ctx with g as its innermost grant. It allocates once.
func With(ctx context.Context, g Grant) *Layer {
	l := &Layer{Context: ctx, single: [1]Grant{g}}
	l.grants = l.single[:]
	return l
}

// WithAll returns ctx with a layer of several grants, which all have a token. There must be at least one.
func WithAll(ctx context.Context, all []Grant) *Layer {
	l := &Layer{Context: ctx, grants: all, byName: make(map[string]*Grant, len(all))}
	for i := range all {
		l.byName[all[i].Name] = &all[i]
	}
	return l
}

// Only is [WithAll] for grants that take the place of those in ctx.
func Only(ctx context.Context, all []Grant) *Layer {
	l := WithAll(ctx, all)
	l.hidesOthers = true
	return l
}

// Yield returns a context in which the grants of ctx count only while no other lock is taken inside.
func Yield(ctx context.Context) context.Context {
	around := Counting(ctx)
	if around == nil {
		return ctx
	}
	l := Only(ctx, around)
	l.Yields = true
	return l
}

// Value returns l for [Key].
func (l *Layer) Value(key any) any {
	if key == (Key{}) {
		return l
	}
	return l.Context.Value(key)
}

// String keeps the owners out of a printed context.
func (l *Layer) String() string {
	return fmt.Sprintf("%v.fence(%s#%d)", l.Context, l.last().Name, l.last().Token)
}

func (l *Layer) last() *Grant { return &l.grants[len(l.grants)-1] }

// hasToken reports whether l exists and is no layer that only hides those around it.
func (l *Layer) hasToken() bool { return l != nil && l.last().Token != 0 }

func layerOf(ctx context.Context) *Layer {
	l, _ := ctx.Value(Key{}).(*Layer)
	return l
}

// Innermost returns the innermost grant of ctx, or nil if there is none or it has no token.
func Innermost(ctx context.Context) *Grant {
	l := layerOf(ctx)
	if !l.hasToken() {
		return nil
	}
	return l.last()
}

// Named returns the innermost grant of that name, whether it counts or not. It returns nil if ctx has none.
func Named(ctx context.Context, name string) *Grant {
	for l := layerOf(ctx); l != nil; l = layerOf(l.Context) {
		if l.last().Name == name {
			return l.last()
		}
		if g := l.byName[name]; g != nil {
			return g
		}
	}
	return nil
}

// Counting returns the grants that a storage has to check, the outermost first. It returns nil if [Innermost] does.
func Counting(ctx context.Context) []Grant {
	inner := layerOf(ctx)
	if !inner.hasToken() {
		return nil
	}
	counting := make([]Grant, 0, len(inner.grants))
	seen := map[string]bool{} // A storage has one highest token for each name, so the innermost grant of a name counts.
	for l := inner; l.hasToken(); l = l.around() {
		isOuter := l != inner
		if isOuter && l.Yields {
			continue
		}
		for _, g := range slices.Backward(l.grants) {
			isOutlived := isOuter && inner.outlives(g)
			if isOutlived || seen[g.Name] {
				continue
			}
			seen[g.Name] = true
			counting = append(counting, g)
		}
	}
	slices.Reverse(counting)
	return counting
}

// around returns the next outer layer that may count, or nil.
func (l *Layer) around() *Layer {
	if l.hidesOthers {
		return nil
	}
	return layerOf(l.Context)
}

// outlives reports whether the work under l goes on after the outer lock g was released, as a background task does. That
// work no longer relies on g, which others may have had since. A write that comes after the end of both locks is simply
// late, and has to pass both.
func (l *Layer) outlives(g Grant) bool { return g.Holder.Released() && !l.last().Holder.Released() }
