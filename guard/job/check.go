package job

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// Run and RunDue are loops around a check, which reads the record and does what is due.

// check reads the record without the lock, and takes the lock only if there is something to do. idle is that of the
// previous check's result, or zero.
func (r *replica) check(ctx context.Context, idle idleUntil) result {
	if _, err := r.name.Describe(); err != nil {
		return result{err: err}
	}
	saved, err := r.readUnlocked(r.standby)
	if err != nil {
		return result{err: err}
	}
	if r.from.IsZero() {
		r.from = r.clock.at(r.calledAt)
	}
	now := r.clock.now()
	read := readFacts{version: saved.Version, now: now, wasAhead: r.isAheadOf(now), hasBacklog: r.backlog() > 0}
	switch idle.decide(read) {
	case readStaysIdle:
		return result{idle: idle}
	case readLocks:
		return r.serveLocked(ctx, record{})
	case readPostpones:
		return result{postponed: true}
	case readDecodes:
	}

	stored, err := r.decode(ctx, saved)
	if err != nil {
		return result{err: err}
	}
	if read.wasAhead { // A forgotten record from the future must not come back.
		r.from, r.known = now, memory{}
	}
	d := r.decide(stored, now)
	if d.needsLock() {
		return r.serve(ctx, stored, d)
	}
	r.noteStored(ctx, stored)
	if until := stored.future(now); !until.IsZero() {
		return result{record: stored, err: r.futureError(until, now)}
	}
	r.outbox.dropRecord()
	return result{record: stored, idle: idleUntil{isIdle: true, version: saved.Version, wake: d.wake}}
}

func (r *replica) futureError(until, now time.Time) error {
	return fmt.Errorf("%w: %q is recorded as done until %s, but it is %s; %w",
		errFuture, r.name, until.Format(time.RFC3339), now.Format(time.RFC3339), advice.FutureRecord.WithName(r.name.String()))
}

// serve takes the lock, because d has found something to do in stored. The cool-down of OncePer may be in its way.
func (r *replica) serve(ctx context.Context, stored record, d decision) result {
	r.learn(stored, d.now)
	r.reportChecked(ctx, stored)
	res := r.serveLocked(ctx, stored)

	held, _ := errors.AsType[*guard.HeldError](res.err)
	switch decideCoolDown(held, stored, d) {
	case coolDownIsAwaited:
		r.reportChecked(ctx, d.record)
		return result{record: d.record, idle: idleDuringCoolDown(held, d)}
	case coolDownIsBroken:
		broken := r.breakCoolDown(held)
		if broken {
			return r.serveLocked(ctx, stored)
		}
	case coolDownIsIgnored:
	}
	return res
}

// serveLocked reads and decides again under the lock, and carries that decision out. seen is the record without the
// lock, if it was decoded.
func (r *replica) serveLocked(ctx context.Context, seen record) result {
	if seen.running() { // Otherwise each check of a standby would make a trace.
		if err := r.refusal(); err != nil {
			return result{record: seen, err: err}
		}
	}
	var res result
	err := r.tryLock(ctx, func(ctx context.Context) error {
		res = r.hold(ctx, func(stored record, now time.Time) (decision, error) { return r.decide(stored, now), nil })
		return res.runErr
	})
	if err != nil {
		return result{record: seen, err: err}
	}
	return res
}

// factsOf adds the state of the caller and the time to the result of a check.
func (r *replica) factsOf(ctx context.Context, res result) checkFacts {
	return checkFacts{result: res, callerLeft: ctx.Err() != nil, hasRead: r.hasRead, now: r.clock.now()}
}

// sleep returns guard.ErrClosed as soon as the channel is closed.
func sleep(ctx context.Context, d time.Duration, closed <-chan struct{}) error {
	if d <= 0 {
		return nil
	}
	select {
	case <-timers.After(d):
	case <-ctx.Done():
	case <-closed:
		return guard.ErrClosed
	}
	return nil
}
