package guard

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// watchEvery is short beside the TTL that it takes to replace a dead leader.
const watchEvery = time.Second

var errNoInspector = fmt.Errorf("%w: the store cannot show holders; a layer around one that can needs guard.Stack or a method Unwrap", ErrUnsupported)

// Holder returns who holds n, without acquiring it or joining its queue. If n is free or in a
// cool-down, held is false and s is zero. Of several shared holders it returns one.
//
// For [Lead], s.Holder is the leader's [Label] and s.Token is its fencing token, so a leader that
// has its address as its label can be found. Calls of [Do] in one process may share a request or
// a lease; s then describes that grant, and its token need not be that of the current call.
//
// The answer is for routing and display, not for exclusion. It may be out of date on arrival, a
// dead holder is reported until its lease ends, and a redlock reports nobody unless a majority of
// all its nodes shows the lease.
//
// Holder tries an unreachable store for 30 s or until ctx ends. It returns [ErrUnsupported] if the
// store is no [Inspector].
func Holder(ctx context.Context, n Name) (s State, held bool, err error) {
	if err := n.check(); err != nil {
		return State{}, false, err
	}
	inspector, ok := As[Inspector](n.guard.store)
	if !ok {
		return State{}, false, errNoInspector
	}
	var holders []State
	began := time.Now()
	err = n.guard.retryRequest(ctx, n.name, func(ctx context.Context) (err error) {
		holders, _, err = inspector.Inspect(ctx, n.name)
		return err
	})
	n.noteInner(ctx, "Holder", began, err)
	if err != nil {
		return State{}, false, enclosing(ctx).innerError(err)
	}
	for _, h := range holders {
		if !h.Rests && (!held || h.Token < s.Token) { // The store's order may change between calls.
			s, held = h, true
		}
	}
	return s, held, nil
}

// WatchHolder yields the present [Holder] of n, and then each change of label or token. The zero
// State means that nobody holds n.
//
// It reads the store once a second, on the caller's goroutine. So a change arrives within a second
// and a round trip, and a state that lasts less than that may be missed. While the store is
// unreachable it yields nothing and keeps trying.
//
// An error is the last thing that it yields: ctx's cause, [ErrClosed], or one that waiting does not
// cure, such as [ErrUnsupported]. With the context of running work it goes on during [Guard.Shutdown].
func WatchHolder(ctx context.Context, n Name) iter.Seq2[State, error] {
	return func(yield func(State, error) bool) {
		var last *State
		for {
			s, _, err := Holder(untraced.Context(ctx), n)
			if err != nil && (ctx.Err() != nil || !isRetryable(err)) {
				yield(State{}, err)
				return
			}
			if err == nil && (last == nil || !sameHolder(s, *last)) {
				if last = &s; !yield(s, nil) {
					return
				}
			}
			select {
			case <-time.After(watchEvery):
			case <-ctx.Done(): // Holder returns the cause.
			case <-n.ClosedFor(ctx):
				n.noteInner(ctx, "Holder", time.Now(), ErrClosed)
				yield(State{}, enclosing(ctx).innerError(ErrClosed))
				return
			}
		}
	}
}

func sameHolder(a, b State) bool {
	return a.Token == b.Token && a.Holder == b.Holder && a.Foreign == b.Foreign
}

// Break ends the lease or cool-down of n that has the token, as [Inspector.Break] does. It tries an
// unreachable store for 30 s, and returns [ErrUnsupported] if the store is no Inspector.
func Break(ctx context.Context, n Name, token fence.Token) error {
	if err := n.check(); err != nil {
		return err
	}
	inspector, ok := As[Inspector](n.guard.store)
	if !ok {
		return errNoInspector
	}
	err := n.guard.retryRequest(ctx, n.name, func(ctx context.Context) error { return inspector.Break(ctx, n.name, token) })
	return enclosing(ctx).innerError(err)
}
