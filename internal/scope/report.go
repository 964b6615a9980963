package scope

import (
	"context"
	"time"
)

// UnknownOutcome describes a request that may or may not have taken effect.
type UnknownOutcome struct {
	Route          string
	IdempotencyKey string // It is empty for a request that needs none.
	Cause          error
}

// Outage is a wait for an unreachable store. Err is its last error, and nil if there was no such wait.
type Outage struct {
	Length time.Duration
	Err    error
}

// Reporter adds to what the observers of a lock learn about it.
type Reporter interface {
	// ReportUnknown passes an event to the observers, and has it logged. It may be called after the release.
	ReportUnknown(u UnknownOutcome)

	// ReportOutage counts a wait that came before the call as a part of it.
	ReportOutage(o Outage)
}

// ReporterKey is the key under which package guard answers [ReporterOf].
type ReporterKey struct{ Key }

// ReporterOf returns the Reporter of the innermost lock that ctx is or was under, or nil.
func ReporterOf(ctx context.Context) Reporter {
	lock, _ := ctx.Value(ReporterKey{}).(Reporter)
	return lock
}

type observedKey struct{ Key }

// WithObservedFailures returns a context under which a guard.Load or guard.Save that fails is passed to the Guard's
// observers as a failed call. It is for a read or write whose failure keeps work from reaching its lock.
//
// A read that has waited for the store and holds no lock notes that in outage, unless that is nil.
func WithObservedFailures(ctx context.Context, outage *Outage) context.Context {
	return context.WithValue(ctx, observedKey{}, outage)
}

// ObservedFailures reports whether ctx comes from [WithObservedFailures], and returns the outage that it has got.
func ObservedFailures(ctx context.Context) (outage *Outage, observed bool) {
	outage, observed = ctx.Value(observedKey{}).(*Outage)
	return outage, observed
}
