package guard

import (
	"context"
	"slices"
	"time"
)

// Locker is the former name of [Store].
//
// Deprecated: Use [Store].
type Locker = Store

// Held is the former name of [Lock].
//
// Deprecated: Use [Lock].
type Held = Lock

// Policy is an [Option]. A class accepts every option.
//
// Deprecated: Use [Option].
type Policy = Option

// Class is the [Guard] that [Guard.Class] returns.
//
// Deprecated: Use [Guard].
type Class = Guard

// Must returns v, and panics with the first error that is not nil. It accepts the two results of
// a function such as [New], and also the single result of [Guard.Class] or [Guard.With], whose
// error is [Guard.Err].
//
// Deprecated: Check the error of [New], and [Guard.Err] for a class.
func Must[T any](v T, errs ...error) T {
	for _, err := range errs {
		if err != nil {
			panic(err)
		}
	}
	if g, ok := any(v).(*Guard); ok && g != nil && g.Err() != nil {
		panic(g.Err())
	}
	return v
}

// Func is work with an input and an output.
//
// Deprecated: Use the plain function type, as [Wrap] does.
type Func[In, Out any] = func(context.Context, In) (Out, error)

// Middleware wraps a [Func] in another.
//
// Deprecated: Nest calls of [Wrap], retry.Wrap and your own wrappers.
type Middleware[In, Out any] func(Func[In, Out]) Func[In, Out]

// By is [Wrap] as a [Middleware]. Out comes first so that it is the only type that a caller has
// to name: Chain(By[Receipt](byID), logged)(ship).
//
// Deprecated: Use [Wrap].
func By[Out, In any](name func(In) Name) Middleware[In, Out] {
	return func(next Func[In, Out]) Func[In, Out] { return Wrap(name, next) }
}

// Chain joins middlewares. The first one listed is the outermost, and a nil one is skipped.
//
// Deprecated: Nest the calls: Wrap(byID, logged(ship)).
func Chain[In, Out any](ms ...Middleware[In, Out]) Middleware[In, Out] {
	return func(fn Func[In, Out]) Func[In, Out] {
		for _, m := range slices.Backward(ms) {
			if m != nil {
				fn = m(fn)
			}
		}
		return fn
	}
}

// MinHold keeps the name taken for at least d after the grant, even if the work ends earlier.
// The call does not wait for that. The range is 1 ms to 24 h in whole milliseconds; the default
// is no minimum. A holder that dies before its release blocks the name for one TTL only.
//
// MinHold implies [Fair], and is an [ErrInvalid] together with [AtMost] or [Shared]. [OncePer]
// and [Remember] replace it with their own cool-down.
//
// Deprecated: Use [OncePer], whose cool-down survives a crash of the holder.
func MinHold(d time.Duration) Option {
	return func(p *policy) error {
		if d < time.Millisecond || d > MaxTTL || d%time.Millisecond != 0 {
			return rangeError("MinHold", d, "1ms to 24h in whole milliseconds")
		}
		p.minHold, p.fair = d, true
		return nil
	}
}

// checkMinHold refuses shared holders, because only an exclusive lease can leave a cool-down.
func (p *policy) checkMinHold() error {
	if p.minHold > 0 && p.permits > 0 {
		return invalid("MinHold cannot be combined with AtMost or Shared")
	}
	return nil
}

// RetryAfter returns what is left of the holder's lease, at least 1 ms. Package retry does not
// wait for it, because most holders leave long before their lease ends.
//
// Deprecated: Use the field RetryIn.
func (e *HeldError) RetryAfter() time.Duration { return max(e.RetryIn, time.Millisecond) }
