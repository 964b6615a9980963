package guard

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/internal/scope"
)

// Do runs fn while it holds the lock n, and returns what fn returns.
//
// It waits for the lock as n's options say, in the order of arrival within this process. The
// context that fn gets ends when ctx ends, or later with [RunToCompletion]. It also ends, with a
// [*LostError] as its cause, when the lease is lost, even if the network hangs and no answer ever
// comes. It carries the fencing token: see package fence. fn runs on the caller's goroutine and Do
// never returns while fn runs. The lock is released when fn returns, panics or calls runtime.Goexit,
// even if ctx has ended. Panics propagate unchanged.
//
// fn's context ends when fn returns. So read a response to its end inside fn, and give a task that goes on
// afterwards a context from [Detach]. The values of ctx may be read for a moment after Do has returned, so
// ctx must not be reused, as a *gin.Context is. With gin, pass the context of the request.
//
// If a lock gets more calls than it can serve, and keeps being granted to calls whose deadline then cancels their
// work, it passes over those that have too little time left. Such a call does not run, and ends at its own limit as
// any other wait does. A [Wait] of half the timeout prevents the situation. [Fair] turns the rule off, and its comment
// has the details.
//
// If the lease was lost while fn ran, Do returns fn's error joined with an [ErrLost]. If fn
// succeeded and its lease stood, Do returns nil, even if the release could not be confirmed:
// the work is done, and the lease ends by itself.
//
// fn's own errors are returned unchanged. So an [ErrHeld] or [ErrUnavailable] may come from a lock that fn
// tried to take, and fn has then run. The Name in a [*HeldError] says which lock was held.
//
// If the lock is not acquired fn does not run, and the error matches
//   - [ErrHeld] when another holds it and the wait is over; when ctx ended it
//     matches ctx's cause as well,
//   - [ErrUnavailable] when the store did not answer in time: within 30 s without
//     [Wait], [WaitBy] or a deadline,
//   - [ErrNested] when ctx already holds the name, [ErrClosed] after Close or Shutdown,
//     [ErrInvalid] for a bad name, [ErrUnsupported] for an unfit server,
//   - ctx's cause, when ctx ended. If Shutdown has cancelled ctx, it matches ErrClosed instead.
//
// After any of these errors what the call has left in the store is removed, if necessary in
// the background; Guard.Close waits for that.
//
// A lease bounds how long a crash blocks others; it cannot stop a process that
// was paused beyond it. Work that must never overlap passes its token to the
// storage and lets that refuse the lower of two.
func Do(ctx context.Context, n Name, fn func(context.Context) error) error {
	if fn == nil {
		return invalid("Do: the function is nil")
	}
	if _, isHandler := ctx.(*scope.Handler); isHandler {
		return allForHandler(ctx, []Name{n}, fn)
	}
	return do(ctx, n, n.waits(), plainWork, fn)
}

func do(ctx context.Context, n Name, wait time.Duration, p *plan, fn func(context.Context) error) error {
	c, err := acquire(ctx, n, wait, p)
	if err != nil {
		return err
	}
	return c.run(fn)
}

// Value is [Do] for work with a result. The result is returned also with an
// [ErrLost], so that the caller can decide; without the lock it is the zero T.
func Value[T any](ctx context.Context, n Name, fn func(context.Context) (T, error)) (v T, err error) {
	if fn == nil {
		return v, invalid("Value: the function is nil")
	}
	err = Do(ctx, n, func(ctx context.Context) (err error) {
		v, err = fn(ctx)
		return err
	})
	return v, err
}

// Try is [Do] without waiting, whatever n's policy. It returns (false, nil) if
// another holds the lock, (true, what Do would return) if fn ran, and (false,
// error) otherwise. A store that does not answer is given 1 s. One that answers that it delays its
// grants, as Redis does for a missing replica, is given 5 s. If ctx already holds n, the error is [ErrNested].
func Try(ctx context.Context, n Name, fn func(context.Context) error) (ran bool, err error) {
	if fn == nil {
		return false, invalid("Try: the function is nil")
	}
	c, err := acquire(ctx, n, 0, plainLock)
	if _, held := err.(*HeldError); held { //nolint:errorlint // a joined one is more than "held"
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, c.run(fn)
}

// Holds reports whether ctx holds the lock n and its lease has not run out. It sends no request, so it is cheap
// enough to assert just before a side effect. If ctx holds the lock with [Shared] or [AtMost] and n has neither
// option, Holds returns false. Once it has returned false for a ctx it never returns true again.
func Holds(ctx context.Context, n Name) bool {
	if n.check() != nil {
		return false
	}
	c, live := callOf(ctx, n.guard.core, n.name)
	return live && (c.guard.policy.permits == 0 || n.guard.policy.permits > 0) && c.term.Valid()
}

// Wrap returns a function that calls fn under the lock name(in), as [Value] does. It may be called
// concurrently if name and fn may.
func Wrap[In, Out any](name func(In) Name, fn func(context.Context, In) (Out, error)) func(context.Context, In) (Out, error) {
	if name == nil || fn == nil {
		panic("guard: Wrap: a function is nil")
	}
	return func(ctx context.Context, in In) (Out, error) {
		return Value(ctx, name(in), func(ctx context.Context) (Out, error) { return fn(ctx, in) })
	}
}
