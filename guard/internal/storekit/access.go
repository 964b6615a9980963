package storekit

import (
	"fmt"
	"sync/atomic"
	"time"
)

// AccessGrace is how long a server that has served a store may refuse it before that is final. It
// outlasts the rotation of a password, and still lets a supervisor restart a process with an old one.
const AccessGrace = 2 * time.Minute

// forgetAfter without a refusal, the next one begins a new grace. An idle process, or a rare operation,
// may have no success between two rotations. Lead and job.Run ask far more often while they are refused.
const forgetAfter = time.Minute

// refusals is a series without a success in between.
type refusals struct{ first, last time.Time }

// Access tells a wrong setup from one that is being changed. A server refuses a login in the same way
// in both cases, so the difference is whether it has accepted the store before.
//
// The zero value is ready for use, and its methods may be called concurrently.
type Access struct {
	worked  atomic.Bool
	refused atomic.Pointer[refusals] // It is nil unless the server has refused since the last success.
}

// Accepted notes that a request has succeeded. It writes nothing in the usual case.
func (a *Access) Accepted() {
	if !a.worked.Load() {
		a.worked.Store(true)
	}
	if a.refused.Load() != nil {
		a.refused.Store(nil)
	}
}

// Worked reports whether any request has succeeded.
func (a *Access) Worked() bool { return a.worked.Load() }

// Passing notes a refusal, and reports whether it counts as an outage: a request has succeeded, and
// less than [AccessGrace] has passed since the first of the refusals that have followed each other since.
func (a *Access) Passing() bool {
	if !a.worked.Load() {
		return false
	}
	now := time.Now()
	series, old := &refusals{now, now}, a.refused.Load()
	if old != nil && now.Sub(old.last) < forgetAfter {
		series.first = old.first
	}
	a.refused.CompareAndSwap(old, series) // If this fails, another call has newer news.
	return now.Sub(series.first) < AccessGrace
}

// Refused notes that the server has refused a login with err. It returns err as an outage while
// [Access.Passing] holds, and as [Permanent] otherwise.
func (a *Access) Refused(err error) error {
	switch {
	case a.Passing():
		return Unavailable(err)
	case a.Worked():
		return Permanent(fmt.Errorf("refused for two minutes: %w", err))
	}
	return Permanent(err)
}
