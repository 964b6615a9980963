package jobyear_test

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard/job"
)

// judgeStatus checks the third invariant for each sample, and that there is no false alarm.
func (l *ledger) judgeStatus() {
	waiting := l.required
	for _, s := range l.samples {
		for len(waiting) > 0 && l.recorded(waiting[0], s.at) {
			waiting = waiting[1:]
		}
		if within(l.unconfirmed, -1, s.at.Add(-1), s.at) {
			// A lost record says nothing until a replica has written the pause back, which may be over.
			l.check(s.state == job.Unknown || s.state == "", s.at, "the job is %q, although nobody has confirmed its pause", s.state)
			continue
		}
		if s.state == job.Paused || within(l.pauses, -1, s.at.Add(-1), s.at) {
			l.check(during(l.pauses, s.at) && (s.state == job.Paused || during(l.unconfirmed, s.at)), s.at, "the job is %q, want paused exactly during a pause", s.state)
			continue
		}
		for _, due := range between(waiting, span{newYear, s.at.Add(-patience)}) {
			l.check(!s.state.Healthy() || l.recorded(due, s.at) || l.unknowable(due, s), s.at, "the job is %s, although %v is waiting", s.state, due)
		}
		if !s.state.Healthy() {
			l.check(s.state == s.last && s.state != "" || l.mayAlarm(s), s.at, "false alarm: the job is %q with schedule %q, next %v", s.state, s.schedule, s.next)
		}
	}
}

// recorded reports whether the history had an entry for a due time at some time up to t.
func (l *ledger) recorded(due, t time.Time) bool {
	return len(l.entries[due]) > 0 && !l.entries[due][0].seen.After(t)
}

// unknowable reports whether the record cannot show that a due time is waiting.
func (l *ledger) unknowable(due time.Time, s sample) bool {
	if s.schedule == "" { // The record is still that of OncePer.
		return within(l.moves, time.Minute, s.at, s.at) || l.ranByOncePer(due)
	}
	// If callers of RunDue have deployed or served another schedule last, their silence until its next
	// due time looks the same whether the change is complete, they have all stopped, or a clock is slow.
	shown := l.shown(s)
	slow := l.skews == ownClocks && s.at.Sub(due) < recovery
	return !has(l.dues[shown], due) && during(l.polls, s.at) && (during(l.blocked, due) || slow)
}

// shown returns the index of the rule that a sample names.
func (l *ledger) shown(s sample) int {
	return slices.IndexFunc(l.rules[:], func(r rule) bool { return strings.HasPrefix(s.schedule, r.cron+" (") })
}

// mayAlarm reports whether there is a reason for an unhealthy state that is not that of the last entry.
func (l *ledger) mayAlarm(s sample) bool {
	if s.state != job.Overdue {
		return s.state == "" && during(l.disturbed, s.at) // The record is lost.
	}
	if has(l.required, s.next) {
		return during(l.disturbed, s.at)
	}
	// A schedule that has left is overdue if nobody serves the job, or if only slow clocks do.
	if within(l.blocked, recovery, s.at, s.at) || l.skews == ownClocks && during(l.disturbed, s.at) && s.at.Sub(s.next) < recovery {
		return true
	}
	// Until the next call of RunDue nobody can make up the run that a change would cost, and nobody can
	// tell an aborted canary from a deploy that has stopped working.
	remaining := l.dues[0]
	if has(remaining, s.next) {
		remaining = l.dues[1]
	}
	uncalled := within(l.polls, 0, s.next, s.at) && len(between(remaining, span{s.next.Add(time.Minute), s.at})) == 0
	return uncalled && (len(l.settled(s.next)) > 0 || has(l.dues[l.shown(s)], s.next))
}
