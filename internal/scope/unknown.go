package scope

import "context"

// UnknownOutcome describes a request that may or may not have taken effect.
type UnknownOutcome struct {
	Route          string
	IdempotencyKey string // It is empty for a request that needs none.
	Cause          error
}

// ReporterKey is the key under which package guard offers the innermost lock to [ReportUnknown].
type ReporterKey struct{ Key }

// ReportUnknown passes u to the observers of the innermost lock that ctx is or was under, and has it logged. It returns
// false if there is no such lock.
func ReportUnknown(ctx context.Context, u UnknownOutcome) bool {
	lock, isLocked := ctx.Value(ReporterKey{}).(interface{ ReportUnknown(UnknownOutcome) })
	if isLocked {
		lock.ReportUnknown(u)
	}
	return isLocked
}
