package guard

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/fence"
)

// Lock is what [Acquire] returns. It is renewed until it is released, lost, or MaxHold ends
// it; if it is forgotten, until the process ends. All methods may be called concurrently.
type Lock struct {
	call     *call
	released atomic.Bool    // or being released
	over     sync.WaitGroup // done after that
	err      error
}

// Acquire acquires n as [Do] does, for code that cannot be a closure. Work with the Lock's
// Context, since ctx does not end if the lease is lost. Call Release when the work is done, also
// if it fails, and return its error, which reports a loss.
//
// A Lock that is never released does not expire while the process lives, not even when ctx ends. [MaxHold]
// limits that. A Lock cannot be released by another process; use a [reservation] for that.
//
// [reservation]: https://github.com/holdfast-go/holdfast/blob/main/docs/values.md#reservations
func Acquire(ctx context.Context, n Name) (*Lock, error) {
	c, err := acquire(ctx, n, n.waits(), plainLock)
	if err != nil {
		return nil, err
	}
	l := &Lock{call: c}
	l.over.Add(1)
	return l, nil
}

// holds reports whether l came from Acquire.
func (l *Lock) holds() bool { return l != nil && l.call != nil }

// Context is for the work: it ends as the context of [Do]'s function does, and
// when the lock is released.
func (l *Lock) Context() context.Context {
	if !l.holds() {
		ctx, cancel := context.WithCancelCause(context.Background())
		cancel(invalid("the zero Lock"))
		return ctx
	}
	l.call.term.Valid()
	return l.call.workContext()
}

// Token is the fencing token, 0 if there is none.
func (l *Lock) Token() fence.Token {
	if !l.holds() {
		return 0
	}
	return l.call.token()
}

// Until is when the lease ends if no further renewal is confirmed. Renewals go
// on by themselves; it is for display.
func (l *Lock) Until() time.Time {
	if !l.holds() {
		return time.Time{}
	}
	return l.call.term.Until()
}

// Extend renews the lease now, for instance before a step that cannot be
// interrupted. It returns [ErrLost] if the lease is over; after any other error
// the lease stands until Until.
func (l *Lock) Extend(ctx context.Context) error {
	if !l.holds() {
		return invalid("Extend of the zero Lock")
	}
	if l.call.term.Valid() {
		began := time.Now()
		if err := l.call.term.Renew(ctx); l.call.term.Valid() {
			Name{guard: l.call.guard, name: l.call.name}.noteInner(ctx, "Extend", began, err)
			return l.call.innerError(err)
		}
	}
	return l.call.lostError()
}

// Release gives the lock back, within [ReleaseWithin]. It returns an
// [ErrLost] if the lease ended before or [Guard.Shutdown] has cancelled the work, and nil if the release
// could not be confirmed: the lease then ends by itself. Only the first call does something;
// later ones return the same.
func (l *Lock) Release() error {
	if !l.holds() {
		return invalid("Release of the zero Lock")
	}
	if l.released.CompareAndSwap(false, true) {
		defer l.over.Done()
		l.err = l.call.finishWithoutResult()
		return l.err
	}
	l.over.Wait()
	return l.err
}

// LogValue is String for log/slog.
func (l *Lock) LogValue() slog.Value { return slog.StringValue(l.String()) }

// String is for logs; it tells the name and the token.
func (l *Lock) String() string {
	if !l.holds() {
		return "nothing held"
	}
	return fmt.Sprintf("%s held with token %d", l.call.name, l.Token())
}
