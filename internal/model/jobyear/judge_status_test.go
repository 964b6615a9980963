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
		if s.state == job.Paused || within(l.pauses, -1, s.at.Add(-1), s.at) {
			// A lost record says nothing until a replica has written the pause back.
			l.check(during(l.pauses, s.at) && (s.state == job.Paused || s.state == ""), s.at, "the job is %q, want paused exactly during a pause", s.state)
			continue
		}
		for _, due := range between(waiting, span{newYear, s.at.Add(-patience)}) {
			l.check(!s.state.Healthy() || l.recorded(due, s.at) || l.unknowable(due, s), s.at, "the job is %s, although %v is waiting", s.state, due)
		}
		if !s.state.Healthy() {
			l.check(s.state == s.last && s.state != "" || l.mayAlarm(s), s.at, "false alarm: %+v", s)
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
	// If callers of RunDue have deployed another schedule last, their silence until its next due time
	// looks the same whether they have all stopped or the change is complete.
	shown := slices.IndexFunc(l.rules[:], func(r rule) bool { return strings.HasPrefix(s.schedule, r.cron+" (") })
	return shown >= 0 && !has(l.dues[shown], due) && during(l.polls, s.at) && during(l.blocked, due)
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
	// If the change would cost a run, that run waits for the next call of RunDue.
	return within(l.polls, 0, s.next, s.at) && len(l.settled(s.next)) > 0
}
