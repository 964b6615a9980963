package guard

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/fence"
)

// Observer watches the calls of a Guard. Methods are called concurrently, and must
// neither block nor release the lock. Most are called on the goroutine of the call;
// news of renewals and losses comes from others. A panic in one is contained and
// logged, and never keeps a lease from being released. A Guard without an Observer
// does no work for it.
//
// For each call there is one Begin, then events in the order in which they
// happened, then one End. A call that is refused before it starts (bad name,
// ended context, closed Guard, nested) has Begin and End and no event. With the
// option Keep, the last call that used a kept name may have a Lost or a
// ReleaseFailed after its End; a goroutine that outlives its work may bring a Stale.
// OutcomeUnknown comes after the End if a handler has finished its response, but has lost its lease.
type Observer interface {
	// Begin returns the context under which the call goes on: a span put into
	// it becomes the parent of everything in the work.
	Begin(ctx context.Context, c Call) context.Context
	// Event gets the context that Begin returned.
	Event(ctx context.Context, e Event)
	// End gets the context that Begin returned. It is called once the lease
	// was given back, or immediately before a panic goes on.
	End(ctx context.Context, o Outcome)
}

// WithTrace puts a W3C traceparent into ctx. It is stored beside a lease that is
// acquired under ctx, and others see it in HeldError.Trace. An Observer calls it
// in Begin; at most 64 bytes are kept.
func WithTrace(ctx context.Context, traceparent string) context.Context {
	kept := strings.Clone(traceparent[:min(len(traceparent), 64)]) // A lease can outlive the request that has this header.
	return context.WithValue(ctx, traceKey{}, kept)
}

type traceKey struct{}

func traceOf(ctx context.Context) string {
	tp, _ := ctx.Value(traceKey{}).(string)
	return tp
}

// Call says which lock a call is about.
type Call struct {
	Name  string // the escaped name; never use it as a metric attribute
	Class string // label of the class: few values, chosen by the program; "" without a class
	Label string // who calls, as others see it: see the option Label
	TTL   time.Duration
	At    time.Time // when the call began

	Places  int           // of AtMost: how many may hold the name together; 0 for one alone
	MaxHold time.Duration // 0 for no limit
	Leads   bool          // The call is one of [Lead], so it is a standby for as long as it waits.
}

// Kind says what happened.
type Kind uint8

// These are the kinds of events. A call gets Waiting when it first meets a holder. The first call in a
// process's queue gets it again for each new holder in another process.
const (
	Waiting       Kind = iota + 1 // the call waits for a holder; Holder is set
	Granted                       // fn is about to run; Token is set
	Renewed                       // a renewal was confirmed
	RenewFailed                   // a renewal failed, the lease still stands; Err is set
	HandedOn                      // the lease was passed on to the next call of this process
	Lost                          // the lease is over and fn's context ended; Err is a *LostError
	Stale                         // a storage refused the token; Err is a *fence.StaleError
	ReleaseFailed                 // the release could not be confirmed, the lease ends by itself; Err is set
	RunFailed                     // a run of OncePer failed or was interrupted, and has used up its period; Err and Verdict are set

	// OutcomeUnknown means that package httpguard has answered a request with 500 lost, or will answer its repeats so.
	// Route and Err are set, and IdempotencyKey if the lock is that of a key.
	OutcomeUnknown
)

// String returns the name in lower case, words joined by underscores.
func (k Kind) String() string {
	names := [...]string{
		"unknown", "waiting", "granted", "renewed", "renew_failed", "handed_on", "lost", "stale", "release_failed", "run_failed",
		"outcome_unknown",
	}
	if int(k) >= len(names) {
		return names[0]
	}
	return names[k]
}

// Event is one thing that happened during a call.
type Event struct {
	Call
	Kind   Kind
	At     time.Time
	Token  fence.Token
	Until  time.Time // of Granted and Renewed: when the lease ends if it is not renewed
	Trace  string    // the call's own W3C traceparent, see WithTrace
	Holder *HeldError
	Err    error

	Verdict Verdict // of RunFailed: Failed or Interrupted

	Blocker   *Blocker // With Granted it is the holder that caused most of the wait, or nil if none is known.
	Successor string   // With HandedOn it is the traceparent of the call that got the lease.

	Route          string // With OutcomeUnknown it is the request's method, and its pattern or else its path.
	IdempotencyKey string // With OutcomeUnknown it is that header as the client sent it.

	logged *atomic.Bool // A [Log] sets it, unless it is nil.
}

// Results of an acquisition, in Outcome.Result.
const (
	ResultAcquired  = "acquired"            // free at the first attempt
	ResultAfterWait = "acquired_after_wait" // acquired after waiting
	ResultRefused   = "refused"             // held, and the call does not wait (Try, NoWait, MaxWaiters)
	ResultNotNeeded = "not_needed"          // no need: OncePer's period is used up, Remember found the value, or see Standby
	ResultTimeout   = "timeout"             // held until Wait or the caller's deadline ended
	ResultCanceled  = "canceled"            // the caller went away
	ResultFailed    = "failed"              // anything else; see ErrorType
)

// Outcome is how a call ended.
type Outcome struct {
	Call
	Result   string // one of the Result constants
	Token    fence.Token
	Attempts int           // requests to the store for this acquisition; 0 if it has only waited behind this process
	Nodes    int           // servers of the redlock that granted the lease; 0 otherwise
	Waited   time.Duration // from the beginning to the grant, or to giving up
	HeldFor  time.Duration // from the grant until others could enter; 0 if not acquired

	// Blocker is the holder that caused most of the wait, or nil if none is known.
	Blocker *Blocker

	// Outage is how long the call has waited for a store that failed or was silent for a second or more, also if it then
	// succeeded. That includes the waits of Load and Save for this name during the work. OutageErr is the last failure,
	// and nil if there was no such wait.
	Outage    time.Duration
	OutageErr error

	// Blocked counts the calls of this process that waited or were refused while this one held the lock.
	// The waiters of other processes count as one. An exclusive holder on Redis, a Redlock or memstore learns of
	// them from its release, unless they poll or have reached no node that confirms it. Other holders, and those that
	// lose their lease, learn of them only from the grant or a renewal.
	// A shared holder does not count the calls that got a permit before its end.
	Blocked int

	// ErrorType is "" or one of timeout, unavailable, lost, fence_stale,
	// release_failed, closed, nested, invalid, unsupported, panic (fn panicked
	// or called runtime.Goexit). A refused call and a caller that went away
	// are results, not errors, and so is an error of fn. After OutcomeUnknown it is lost.
	ErrorType string
	Err       error // the lock's error or that of OutcomeUnknown, never fn's
}

// Blocker is a holder that kept a call waiting, for an [Observer]. A holder in another process is the call
// that got the lease from the store, and stands for those to which it handed the lease on. Of several shared
// holders it is the one that the store names.
type Blocker struct {
	Holder string      // It is the holder's Label.
	Trace  string      // It is the holder's W3C traceparent, or empty.
	Token  fence.Token // It is 0 for a shared holder.
	Kept   bool        // See State.Kept.

	// For is how long it held the lock while the call waited. For a holder in another process it includes
	// later holders that came and went between two answers of the store.
	For time.Duration

	// Next is the holder with the next shorter time, or nil. There are at most eight in all, and each
	// but the first has at least 10 ms.
	Next *Blocker
}

// observers calls several observers, each inside a recover.
type observers []Observer

func (os observers) begin(ctx context.Context, c Call) context.Context {
	for _, o := range os {
		callSafely("an observer", func() {
			if next := o.Begin(ctx, c); next != nil {
				ctx = next
			}
		})
	}
	return ctx
}

func (os observers) event(ctx context.Context, e Event) {
	for _, o := range os {
		callSafely("an observer", func() { o.Event(ctx, e) })
	}
}

// end runs in the opposite order of begin, so that observers nest.
func (os observers) end(ctx context.Context, o Outcome) {
	for _, one := range slices.Backward(os) {
		callSafely("an observer", func() { one.End(ctx, o) })
	}
}
