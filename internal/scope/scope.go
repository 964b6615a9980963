// Package scope has what package guard and the middlewares share through the context of running work.
package scope

import (
	"context"
	"fmt"
)

// Key is embedded in the context keys of values that describe running work. guard.Detach hides those.
type Key struct{}

func (Key) scoped() {}

// IsKey reports whether key embeds [Key].
func IsKey(key any) bool {
	_, is := key.(interface{ scoped() })
	return is
}

// ProgressKey is the key under which package guard answers [Progressed].
type ProgressKey struct{ Key }

// Progressed reports whether a call inside the work that got ctx has begun its own work. From then on
// nobody may tell a client that its request was not processed.
func Progressed(ctx context.Context) bool {
	progressed, _ := ctx.Value(ProgressKey{}).(bool)
	return progressed
}

// LockedKey is the key under which package guard answers [Locked].
type LockedKey struct{ Key }

// Locked reports whether ctx is that of work under a lock of any kind, even if its lease is over.
func Locked(ctx context.Context) bool { return ctx.Value(LockedKey{}) != nil }

// LostKey is the key under which package guard answers [Lost].
type LostKey struct{ Key }

// Lost reports whether a lock that ctx is under has lost its lease, even if ctx had ended before or cannot end.
// A shutdown that only cancels the work is no loss.
func Lost(ctx context.Context) bool {
	lost, _ := ctx.Value(LostKey{}).(bool)
	return lost
}

// GaveUpKey is the key under which package guard offers the flag that [NoteGaveUp] sets.
type GaveUpKey struct{ Key }

// NoteGaveUp says that the work that got ctx is unfinished, although it will return nil. That only helps its lock
// to recognize an overload, and changes no result. Call it on the goroutine of the work.
func NoteGaveUp(ctx context.Context) {
	if gaveUp, ok := ctx.Value(GaveUpKey{}).(*bool); ok {
		*gaveUp = true
	}
}

type requestKey struct{ Key }

// WithRequest returns a context whose work a shutdown reports under the given route or method. The name may be
// read from any goroutine, also after the work has ended.
func WithRequest(ctx context.Context, name fmt.Stringer) context.Context {
	return context.WithValue(ctx, requestKey{}, name)
}

// Request returns the name that [WithRequest] has put into ctx, or nil.
func Request(ctx context.Context) fmt.Stringer {
	name, _ := ctx.Value(requestKey{}).(fmt.Stringer)
	return name
}
