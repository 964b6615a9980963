package guard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/health"
	"github.com/holdfast-go/holdfast/guard/internal/renew"
	"github.com/holdfast-go/holdfast/internal/optional"
)

// This file wraps the store. It limits acquisitions, repeats the requests of operations, and normalizes the store's
// errors and panics.

// admit sends a request for a lease, which was ready at sent. It refuses the request if the store cannot
// renew the present leases in time, because one more would endanger work that is already running.
// Guard.mu is not held.
func (g *core) admit(ctx context.Context, r *Request, sent time.Time) (l Lease, err error) {
	admitted := g.acquiring.Enter()
	if !admitted {
		admitted = g.acquiring.Await(ctx, time.Time{})
		sent = time.Now()
	}
	if !admitted {
		return Lease{}, unsent{ctx.Err()}
	}
	var trip time.Duration // It stays 0 without an answer.
	defer func() {
		abandoned := trip == 0 && ctx.Err() != nil
		g.acquiring.Leave(trip, r.TTL, abandoned)
	}()

	if o := g.renewer.Overload(); o != nil {
		pause(ctx, time.Millisecond) // Callers that try in a loop must leave the processor to the renewals.
		return Lease{}, &overloadError{r.Name, o}
	}
	l, err = g.store.Acquire(ctx, *r)
	answered := err == nil || errors.Is(err, ErrHeld)
	if answered {
		trip = max(time.Since(sent), 1)
		g.health.AnsweredIn(r.Name, trip)
	}
	if err == nil && g.renewer.Overload() != nil { // The request was sent before the overload showed.
		g.mu.Lock()
		defer g.mu.Unlock()
		g.undoLocked(l, time.Now())
		return Lease{}, ErrLost // This retires the owner, and the caller asks again with a new one.
	}
	return l, err
}

// retryRequest repeats a request about name until it is answered, for 30 s at most. The time limit of
// an attempt doubles whenever it is reached, so a slow link works and a lost request costs little.
func (g *core) retryRequest(ctx context.Context, name string, request func(context.Context) error) error {
	limit, delay := 2*g.health.Limit(tryLimit/2), 20*time.Millisecond // A request may take several round trips.
	if store, ok := As[optional.RequestLimiter](g.store); ok {
		limit = max(limit, store.RequestLimit())
	}
	var last error
	began := time.Now()
	defer func() { g.noteOutageOfValue(ctx, name, began, last) }()
	for end := began.Add(outageLimit); ctx.Err() == nil; delay = min(2*delay, time.Second/2) {
		if !time.Now().Before(end) {
			return g.outage(name, began, last)
		}
		attempt, cancel := context.WithTimeout(ctx, min(limit, requestTimeout, time.Until(end)))
		err := func() (err error) {
			defer recovered(&err)
			return atDeadline(attempt, request(attempt))
		}()
		silent := err != nil && isContextError(attempt, err)
		cancel()
		switch {
		case silent && ctx.Err() != nil:
		case silent:
			limit *= 2
			last = moreSpecific(last, g.outage(name, began, nil))
		case !isRetryable(err):
			g.health.Answered(name)
			return err
		default:
			last = moreSpecific(last, err)
			pause(ctx, min(delay, time.Until(end)))
		}
	}
	if last != nil || errors.Is(ctx.Err(), context.DeadlineExceeded) && g.health.Unanswered(ctx, name, began, tryLimit) {
		last = g.outage(name, began, last)
	}
	return ended(ctx, name, last)
}

// outage returns the error of the failed attempts since a time. A single quick failure is returned as it is.
func (g *core) outage(name string, since time.Time, cause error) error {
	if earlier, ok := cause.(*outageError); ok { //nolint:errorlint // A wrapper adds detail, so it stays.
		cause = earlier.cause
	}
	took := time.Since(since)
	if cause != nil && took < tryLimit {
		return cause
	}
	return &outageError{name: name, address: g.health.Server(name), took: took, cause: cause}
}

// silenceAdvice returns the store's explanation for an unanswered renewal, or nil if it has none. The
// renewal's own error comes too late, since the work must be cancelled without waiting for it.
func (g *core) silenceAdvice(term *renew.Lease) error {
	store, ok := As[optional.SilenceAdviser](g.store)
	if !ok || !term.Unanswered() {
		return nil
	}
	cause := store.SilenceAdvice()
	if cause == "" {
		return nil
	}
	return fmt.Errorf("%w: a renewal got no answer (%s)", ErrUnavailable, cause)
}

// safeStore is a store whose errors the engine can rely on. A panic becomes an error, since many requests run on
// goroutines where it would end the process. It usually comes from a hook of the user's client.
type safeStore struct{ Store }

// Unwrap is for [As].
func (s safeStore) Unwrap() Store { return s.Store }

// Acquire implements [Store].
func (s safeStore) Acquire(ctx context.Context, r Request) (l Lease, err error) {
	defer recovered(&err)
	l, err = s.Store.Acquire(ctx, r)
	return l, withoutCause(ctx, atDeadline(ctx, err))
}

// Renew implements [Store].
func (s safeStore) Renew(ctx context.Context, old Lease) (l Lease, err error) {
	defer recovered(&err)
	l, err = s.Store.Renew(ctx, old)
	return l, withoutCause(ctx, atDeadline(ctx, err))
}

// Release implements [Store].
func (s safeStore) Release(ctx context.Context, l Lease) (err error) {
	defer recovered(&err)
	return withoutCause(ctx, s.Store.Release(ctx, l))
}

// atDeadline adds ctx's error to a failure that ctx's deadline has caused. A client that copies the deadline
// to its socket or its server has an error of its own for it, which may come before ctx's timer fires.
func atDeadline(ctx context.Context, err error) error {
	if err == nil || isContextError(ctx, err) {
		return err
	}
	isOutage := errors.Is(err, ErrUnavailable) && shouldAskAgain(err)
	deadline, limited := ctx.Deadline()
	expired := limited && !time.Now().Before(deadline)
	mayBeTimeout := ctx.Err() == nil || errors.Is(err, os.ErrDeadlineExceeded)
	if !isOutage || !expired || !mayBeTimeout {
		return err
	}
	pause(ctx, minSilence) // This waits for the timer.
	return errors.Join(ctx.Err(), err)
}

// withoutCause replaces the cause of an ended context with its plain error. That cause may be the loss of another lock,
// which must not be taken for an answer of the store.
func withoutCause(ctx context.Context, err error) error {
	if err == nil || !isContextError(ctx, err) {
		return err
	}
	// A request that was never sent must be distinguished from one that may have been granted: in an outage
	// there may be thousands. But the cause itself may be such an error, of another request.
	if r, says := err.(interface{ Refused() bool }); says && r.Refused() && !errors.Is(context.Cause(ctx), err) {
		return unsent{ctx.Err()}
	}
	return ctx.Err()
}

// recovered turns a panic into a [panicError], and also one that the store has recovered itself. The
// error of a quorum is permanent only if a majority has failed, so a single node's panic stays an outage.
func recovered(err *error) {
	if p := recover(); p != nil {
		slog.Error("guard: the store panicked", "panic", p, "stack", string(debug.Stack()))
		*err = &panicError{fmt.Errorf("%w: panic: %v", ErrUnavailable, p)}
	} else if *err != nil && permanent(*err) && errors.As(*err, new(interface{ Panicked() })) {
		*err = &panicError{*err}
	}
}

// newMonitor returns a monitor that uses the store's optional methods Shard and Address. After a panic their
// result is unknown.
func (s safeStore) newMonitor() *health.Monitor {
	var shardOf func(string) string
	if sharded, ok := As[optional.Sharder](s); ok {
		shardOf = func(name string) (shard string) {
			callSafely("the store's Shard", func() { shard = sharded.Shard(name) })
			return shard
		}
	}
	checker, ok := As[Checker](s)
	if !ok {
		return health.New(shardOf, nil)
	}
	return health.New(shardOf, func() (address string) {
		callSafely("the store's Address", func() { address = checker.Address() })
		return address
	})
}

// mayGrantLate asks the optional method of that name, see [Store].
func (s safeStore) mayGrantLate(owner string) (may bool) {
	if store, ok := As[optional.LateGranter](s); ok {
		callSafely("the store's MayGrantLate", func() { may = store.MayGrantLate(owner) })
	}
	return may
}
