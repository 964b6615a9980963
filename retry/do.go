package retry

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/holdfast-go/holdfast/internal/backoffmark"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// Permanent wraps err so that [Do] and [Value] return it at once, without another attempt. It returns nil for nil.
// The wrapper is a [*backoff.PermanentError] of backoff/v4, and that of backoff/v5 counts wherever this one does.
// [IsPermanent] does not see either; test for them with errors.As.
//
// For guard.Classify the wrapper says that the work has failed by itself, whatever outage it met on the way.
// Do and Value remove it, so apply it to what the work itself returns.
func Permanent(err error) error { return backoff.Permanent(err) }

// Do calls fn until it returns nil, and pauses as p says in between. It returns
//
//   - nil once fn does,
//   - the last error of fn when p allows no further attempt,
//   - the error of fn at once if [Permanent] was applied to it, without that
//     wrapper, or as it is if fn wrapped it further,
//   - the error of fn at once if [IsPermanent] is true for it,
//   - as soon as ctx ends, during a pause or after a failed attempt, an error
//     that matches ctx.Err(), ctx's cause and the last error of fn.
//
// fn is not called with a ctx that has ended, not even once.
//
// If an error of fn has a method RetryAfter() time.Duration (found with
// errors.As), the pause begins after that time: the next attempt is never
// earlier, and those who were told the same time are still spread by their
// jitter. A limit set with [Policy.Elapsed] holds for both together,
// [Policy.Cap] for the pause only.
//
// Do may be called concurrently with the same p. Time spent in fn counts for
// Elapsed and is not taken off the pauses.
func Do(ctx context.Context, p Policy, fn func(context.Context) error) error {
	_, err := Value(ctx, p, func(ctx context.Context) (struct{}, error) { return struct{}{}, fn(ctx) })
	return err
}

// Value is [Do] for a function with a result. With an error it returns the
// value that came with fn's last error.
func Value[T any](ctx context.Context, p Policy, fn func(context.Context) (T, error)) (T, error) {
	run := p.start()
	var value T
	var err error
	for {
		if ctx.Err() != nil {
			return value, ended(ctx, err)
		}
		if value, err = fn(ctx); err == nil {
			return value, nil
		}
		if backoffmark.In(err) {
			return value, backoffmark.Strip(err)
		}
		if IsPermanent(err) {
			return value, err
		}
		if ctx.Err() != nil {
			continue
		}
		after := asked(err)
		pause := next(run, after)
		if pause == Stop {
			return value, err
		}
		sleep(ctx, after, pause)
	}
}

// Wrap returns fn repeated as p says: each call is a [Value]. It may be called
// concurrently if fn may.
func Wrap[In, Out any](p Policy, fn func(context.Context, In) (Out, error)) func(context.Context, In) (Out, error) {
	if fn == nil {
		panic("retry: Wrap: the function is nil")
	}
	return func(ctx context.Context, in In) (Out, error) {
		return Value(ctx, p, func(ctx context.Context) (Out, error) { return fn(ctx, in) })
	}
}

// IsPermanent reports whether err, or an error in it, has a method Permanent() bool that returns true. The
// outermost such method decides, and of joined errors one is enough.
//
// An error of package guard is permanent if the call would fail again, as with a closed Guard, a bad name or option,
// a nested lock or a wrong password. So is guard.ErrLost, because the work has already run.
//
// An error that the function [Permanent] has wrapped has no such method, although [Do] stops at it too.
// To test for that, call errors.As with a [*backoff.PermanentError].
func IsPermanent(err error) bool {
	if p, says := err.(interface{ Permanent() bool }); says { // it speaks for those in it
		return p.Permanent()
	}
	switch e := err.(type) { //nolint:errorlint // see above
	case interface{ Unwrap() error }:
		return IsPermanent(e.Unwrap())
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(e.Unwrap(), IsPermanent)
	}
	return false
}

// asked is how long err asks to wait, 0 if it does not.
func asked(err error) time.Duration {
	var hint interface{ RetryAfter() time.Duration }
	if errors.As(err, &hint) {
		return max(hint.RetryAfter(), 0)
	}
	return 0
}

// sleep returns once both durations have passed, or ctx has ended.
func sleep(ctx context.Context, after, pause time.Duration) {
	select {
	case <-timers.After(after + min(pause, math.MaxInt64-after)):
	case <-ctx.Done():
	}
}

// ended is the error for a ctx that has ended after last, nil if there was no
// attempt.
func ended(ctx context.Context, last error) error {
	e := &endedError{last, ctx.Err(), context.Cause(ctx)}
	if errors.Is(last, e.err) && errors.Is(last, e.cause) {
		return last
	}
	return e
}

// endedError is how attempts that the context cut short ended.
type endedError struct{ last, err, cause error }

func (e *endedError) Error() string {
	if e.last == nil {
		return fmt.Sprintf("retry: %v before the first attempt", e.cause)
	}
	return fmt.Sprintf("retry: %v after: %v", e.cause, e.last)
}

func (e *endedError) Unwrap() []error {
	if e.last == nil {
		return []error{e.err, e.cause}
	}
	return []error{e.last, e.err, e.cause}
}
