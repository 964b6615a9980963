package job

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/internal/scope"
	"github.com/holdfast-go/holdfast/internal/untraced"
	"github.com/holdfast-go/holdfast/retry"
)

// outageLimit is how long an unreachable store is tolerated, as in package guard.
const outageLimit = 30 * time.Second

// access reads, locks and saves the record of one job. It knows the store's time and speed, and nothing of schedules.
type access struct {
	name    guard.Name
	about   guard.Call
	standby context.Context // Requests without the lock use it.
	window  *runs.Window    // It gets the time of each read, and is nil unless joinWindow was called.

	hasRead   bool          // A read has succeeded.
	clock     clock         // It is the local clock until then.
	roundTrip time.Duration // The last readTimed has taken this long.
	isSlow    bool          // The last request for the lock was not answered in time.
}

func newAccess(ctx context.Context, n guard.Name) (access, error) {
	about, err := n.Describe()
	switch {
	case err != nil:
		return access{}, err
	case about.Places > 0:
		return access{}, invalid("%q lets several holders in; use a Guard without AtMost or Shared", n)
	}
	return access{name: n, about: about, standby: untraced.Context(ctx), clock: clockOf(guard.Saved{})}, nil
}

// joinWindow lets the reads count for the Guard's window. It is for a caller that waits for room in that window.
func (a *access) joinWindow() { a.window = runs.WindowOf(a.name) }

// cancelableStandby returns a function that ends all requests without the lock.
func (a *access) cancelableStandby() context.CancelCauseFunc {
	standby, cancel := context.WithCancelCause(a.standby)
	a.standby = standby
	return cancel
}

// read returns the saved value, and sets the clock by the answer.
func (a *access) read(ctx context.Context) (guard.Saved, error) {
	sent := time.Now()
	saved, err := guard.LoadSaved(ctx, a.name)
	if err != nil {
		return saved, err
	}
	if a.window != nil {
		a.window.Answered(time.Since(sent))
	}
	a.hasRead, a.clock = true, clockOf(saved)
	return saved, nil
}

// readUnlocked reads the record at the start of a check. Until a read has succeeded, the observers know no due time
// that could become overdue, so they get each failure as a failed call.
func (a *access) readUnlocked(ctx context.Context) (guard.Saved, error) {
	if !a.hasRead {
		ctx = scope.WithObservedFailures(ctx, nil)
	}
	return a.read(ctx)
}

// readTimed is read, and also measures the round trip.
func (a *access) readTimed(ctx context.Context) (guard.Saved, error) {
	sent := time.Now()
	saved, err := a.read(ctx)
	if err == nil {
		a.roundTrip = time.Since(sent)
	}
	return saved, err
}

// save needs the context of the lock.
func (a *access) save(ctx context.Context, rec record) error {
	text, err := rec.JSON()
	if err != nil {
		return err
	}
	return guard.Save(runs.AsKeeper(ctx), a.name, keepRecord, text)
}

// refusal returns the error that a request for the lock would get, or nil if the lock may be free. Unlike such a
// request, it makes no span.
func (a *access) refusal() error {
	holder, isHeld, _ := guard.Holder(a.standby, a.name)
	if !isHeld {
		return nil
	}
	return &guard.HeldError{State: holder}
}

// tryLock calls fn under the lock, and returns an error only if it has not got the lock. The error of fn is for the
// observers. tryLock does not queue, so a long run has no waiters. But a call without a wait gives the store only a
// second, which is too little on a slow link, so the request after an unanswered one does wait.
func (a *access) tryLock(ctx context.Context, fn func(context.Context) error) error {
	n := a.name.With(guard.Standby()).Wait(0)
	if a.isSlow {
		n = waitingFor(a.name, outageLimit).With(guard.Standby())
	}
	entered := false
	err := doLocked(ctx, n, func(ctx context.Context) error {
		entered = true
		return fn(ctx)
	})
	if entered {
		err = nil
	}
	a.isSlow = errors.Is(err, guard.ErrUnavailable)
	return err
}

// lockAgain calls fn if it gets the lock back soon. Whatever the name's own limit is, it waits for the release of the
// previous lease, which goes on in the background.
func (a *access) lockAgain(ctx context.Context, fn func(context.Context)) {
	wait := min(2*time.Second+4*a.roundTrip, outageLimit)
	_ = doOnRecord(ctx, waitingFor(a.name, wait), func(ctx context.Context) error {
		fn(ctx)
		return nil
	})
}

// breakCoolDown ends the cool-down that held describes, and reports whether it has.
func (a *access) breakCoolDown(held *guard.HeldError) bool {
	return guard.Break(a.standby, a.name, held.Token) == nil
}

// doLocked is [guard.Do] for the lock of a job, whose calls keep their turn in an overload.
func doLocked(ctx context.Context, n guard.Name, fn func(context.Context) error) error {
	return guard.Do(runs.WithJobLock(ctx, n.String()), n, fn)
}

// doOnRecord is doLocked for work that runs no function of the user's, and so ignores guard.RunToCompletion.
func doOnRecord(ctx context.Context, n guard.Name, fn func(context.Context) error) error {
	return doLocked(ctx, n, func(work context.Context) error { return fn(runs.WithoutOvertime(work)) })
}

// waitingFor returns n with a wait of d, which no schedule of the program ends early or sleeps through.
func waitingFor(n guard.Name, d time.Duration) guard.Name {
	return n.With(guard.Wait(d), guard.WaitBy(retry.Default), guard.Backoff(retry.Default))
}

// clock follows the store's time from one of its answers.
type clock struct{ store, local time.Time }

func clockOf(s guard.Saved) clock {
	now := time.Now()
	return clock{cmp.Or(s.Time, now), now}
}

func (c clock) at(local time.Time) time.Time { return c.store.Add(local.Sub(c.local)).UTC() }
func (c clock) now() time.Time               { return c.at(time.Now()) }
