package guard

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/health"
	"github.com/holdfast-go/holdfast/guard/internal/renew"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// The engine is the files engine*.go. It exports nothing, and it alone takes Guard.mu. Each of its four main types
// has its methods, and the small types that it owns, in the files that begin with its name:
//
//   - A [core] is what the Guards of one New share: the store, the mutex, and the lists of calls and queues.
//   - A [call] is one use of a lock. Begin with engine_call_fastpath.go.
//   - A [queue] has the calls of one core that want one name, and asks the store for them.
//   - A [waiter] decides when a queued call asks again, and when it gives up.
//
// This file has the values and helpers that any file of the package may use.

// plan is what an operation asks of the engine, beside the wait limit. The zero plan is a plain lock.
type plan struct {
	outage         time.Duration    // A call that waits for no holder still waits this long for the store.
	attemptTimeout time.Duration    // An unanswered request is repeated after this; 0 means requestTimeout.
	poll           time.Duration    // A Redlock, or a store that notifies no waiter, is asked at least this often; 0 means no limit.
	ownLease       bool             // The lease serves this call alone, which waits for its release.
	elects         bool             // The lock says who runs, so fences leave the data to the locks inside it.
	patient        bool             // WaitBy does not apply.
	ownLabel       bool             // The call does not inherit a request with another label.
	settles        func(State) bool // It reports whether a cool-down is all that the caller needs.
	group          *group           // The call shares its work with these.
	endless        bool             // The work does not end by itself, so Shutdown cancels it at once.
	caches         bool             // Others get the result, so even nil is not trusted once Shutdown has cancelled the work.
	tagged         bool             // Others can recognize the lease, see traceTag.
	expendable     bool             // An overloaded lock may pass the call over, see engine_queue_overload.go.
	sharesWait     bool             // Its wait is what earlier calls have left, which may be too short for the store.
}

// mayOutlastCaller reports whether [acquire] begins an overtime. A leader would only resign late, and the work
// of a group begins once it has all its locks.
func (p *plan) mayOutlastCaller() bool { return !p.endless && p.group == nil }

// holdBeginsAtGrant reports whether [acquire] starts the time of MaxHold.
func (p *plan) holdBeginsAtGrant() bool { return p.group == nil || !p.group.isRequest }

// Calls share these plans, which saves each an allocation.
var (
	plainLock = &plan{}
	plainWork = &plan{expendable: true}
)

// traceTag replaces the version of the traceparent in a tagged request; without a span the other
// three fields are empty. Every store and schema keeps the trace with the grant, and its readers
// accept higher versions. The tag is part of the stored format.
//
// Source: https://www.w3.org/TR/trace-context/#versioning-of-traceparent
const traceTag = "fe-"

// coolDown keeps a name taken beyond the work. Renewals cover one without a value, so that it
// survives a crash.
type coolDown struct {
	from    renew.Moment
	length  time.Duration
	value   string                                               // Other callers get it as the cached result.
	release func(context.Context, *call, Lease, *coolDown) error // If set, it replaces the ordinary release.
}

func (d *coolDown) left() time.Duration { return max(0, d.length-d.from.Since()) }

// grant is a lease from the store, with the term from which its renewals are scheduled.
type grant struct {
	lease Lease
	term  renew.Term
	asked Request // It is the request as the engine sent it. A layer may have changed the one in lease.
}

const (
	tryLimit       = time.Second      // A call that does not wait is answered within this time.
	delayLimit     = 5 * time.Second  // It replaces tryLimit while the store answers that it delays its grants.
	outageLimit    = 30 * time.Second // An unreachable store gets this long, unless the caller has set a limit.
	requestTimeout = health.MaxLimit  // A request without an answer is repeated after this time.
)

// newOwner returns 128 random bits.
func newOwner() string {
	var b [16]byte
	rand.Read(b[:])
	return string(base64.RawURLEncoding.AppendEncode(make([]byte, 0, 22), b[:]))
}

// callSafely calls a function of the user's and logs its panic, which must neither keep a lease from being released nor
// end the process.
func callSafely(what string, f func()) {
	defer func() {
		if p := recover(); p != nil {
			slog.Error("guard: "+what+" panicked", "panic", p, "stack", string(debug.Stack()))
		}
	}()
	f()
}

// pause sleeps for d, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-timers.After(d):
	case <-ctx.Done():
	}
}

// withDelayedCancel returns a context that ends d after ctx, for a request whose answer still matters.
func withDelayedCancel(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		cause := context.Cause(ctx)
		pause(longer, d)
		cancel(cause)
	})
	return longer, func() { stop(); cancel(nil) }
}

// notify leaves a notification in a channel that has room for one.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// reached reports whether t has come. For it and for earliest the zero time means never.
func reached(t time.Time) bool { return !t.IsZero() && time.Until(t) <= 0 }

func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
