package guard

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// sighting is what a call of OncePer has seen of the lease that is in its way.
type sighting struct {
	token fence.Token
	first time.Time
	end   time.Time     // of the lease, at the first look
	left  time.Duration // of the lease, at the previous look
	alive time.Time     // of its run, at the previous look
	over  time.Time     // when its run was first seen to have ended

	heartbeats int // So many have arrived since the first look.
}

// refused reports whether the holder of the name proves that the job needs no run. If not, the
// caller asks again. It ends a cool-down that a longer period has left.
func (o *once) refused(ctx context.Context, held State) (skip bool, err error) {
	h, err := loadHistory(ctx, o.name)
	if err != nil {
		return false, err
	}
	if o.watched.token != held.Token || o.watched.first.IsZero() {
		o.watched = sighting{token: held.Token, first: time.Now(), end: time.Now().Add(held.RetryIn), left: held.RetryIn}
	}
	var outdated bool
	switch last := h.Last(); {
	case held.Token != 0 && held.Token == o.givenUp:
	case held.Token != 0 && held.Token == last.Token:
		skip, outdated = o.judgeRecorded(held, last, h)
	case slices.ContainsFunc(h.Runs, func(r runs.Run) bool { return r.Token == held.Token }):
		outdated = true // There was a later run, so a node of a redlock has missed the end of this cool-down.
	case last.Token > held.Token && held.Token != 0 && time.Since(o.watched.first) < time.Second:
		// The name has changed hands since the refusal.
	case (h.supported || h.denied) && !held.Rests && strings.HasPrefix(held.Trace, traceTag):
		// Its holder would have recorded a run. Repeated requests extend such a lease just as a run does.
	default:
		skip, outdated = o.judgeUnrecorded(held, h)
	}
	o.watched.left = held.RetryIn
	if outdated {
		_ = Break(ctx, o.name, held.Token) // The next acquisition shows whether it has worked.
	}
	return skip, nil
}

// judgeRecorded decides by the run that the holder has recorded.
func (o *once) judgeRecorded(held State, run runs.Run, h history) (skip, outdated bool) {
	switch {
	case !run.Begun():
		return false, false
	case o.covers(run, h):
		return true, false
	case run.State == runs.Running:
		return o.goesOn(run, h), false
	}
	// The run is over. Its holder gets a moment to release the name itself.
	o.watched.over = cmp.Or(o.watched.over, time.Now())
	return false, held.Rests && run.CoolDown > o.coolDown || time.Since(o.watched.over) >= defaultReleaseLimit
}

// goesOn reports whether a new heartbeat proves that run has outlasted the beginning of the call. One that was sent
// earlier proves nothing, since the network may have held it back. If the holder's idea of the store's clock is behind,
// every heartbeat seems that old, so the second one counts in any case.
func (o *once) goesOn(run runs.Run, h history) bool {
	before := o.watched.alive
	o.watched.alive = run.Alive
	if before.IsZero() || run.Alive.Equal(before) {
		return false
	}
	o.watched.heartbeats++
	precedesCall := run.Reported.Before(h.storeTime(o.called))
	return !precedesCall || o.watched.heartbeats > 1
}

// covers reports whether the caller came within its own cool-down after run, or saw it running and
// now has its outcome as proof that it was alive. A slow read must not move a call that was on time
// back into the cool-down, so that part uses the latest time at which the call can have been made.
func (o *once) covers(run runs.Run, h history) bool {
	inCoolDown := run.Begun() && h.latestStoreTime(o.called).Before(run.Began.Add(o.coolDown))
	sawRunning := o.watched.token == run.Token && !o.watched.alive.IsZero()
	return inCoolDown || sawRunning && h.storeTime(o.called).Before(run.Ended)
}

// judgeUnrecorded infers a run from the length of a lease. It applies to stores without saved values
// or the rights to them, and to cool-downs that were stored without a record. There a runner extends its lease to
// the end of the cool-down before it begins, and one that has merely been granted the name has an ordinary lease.
func (o *once) judgeUnrecorded(held State, h history) (skip, outdated bool) {
	age, known := held.HeldFor()
	ttl := o.name.guard.policy.ttl
	switch {
	case held.Foreign || held.Value != "" || held.Token == 0 && !held.Rests:
		return false, false
	case held.RetryIn > o.period && (held.Rests || held.RetryIn > ttl+held.Skew): // A longer period has left it.
		return known && age < o.coolDown, known && age >= o.coolDown && held.Rests
	case held.Rests:
		return !known || age < o.period, false
	}
	// A holder in this process reports its own end, which is 1 % before that at the store.
	reaches := age+held.RetryIn >= o.coolDown-max(o.coolDown/50, 10*time.Millisecond)
	extended, renewed := held.RetryIn > ttl+ttl/100+held.Skew, held.RetryIn > o.watched.left+ttl/20+held.Skew
	if !known && !reaches { // A Saver reports the age of every lease that was extended.
		return renewed || extended && !h.supported, false
	}
	outlived := time.Since(o.watched.end) > 2*(time.Second+held.Skew) // etcd counts in seconds, and ends leases late.
	return reaches && (extended || renewed || outlived), false
}
