package jobyear_test

import (
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/job"
)

// judge checks the three invariants of package job, and what it promises for each due time.
func (w *world) judge() {
	l := newLedger(w)
	outcomes, repeated := map[job.State]int{}, 0
	for _, due := range l.possible {
		entries := l.entries[due]
		l.check(len(entries) > 0 || !has(l.required, due) && len(l.calls[due]) == 0, due, "the due time is not recorded")
		if len(entries) == 0 {
			continue
		}
		last := entries[len(entries)-1]
		outcomes[last.State]++
		if last.Number > 1 {
			repeated++
		}
		l.judgeDue(due)
	}
	l.judgeChanges()
	l.judgeStatus()
	w.Logf("%d due times, %d incidents, %d uses of a schedule, %d samples, %d repeated, outcomes %v",
		len(l.required), len(w.disturbed), len(w.uses), len(w.samples), repeated, outcomes)
	if len(w.disturbed) > 3*len(incidents) {
		require.Len(w, outcomes, 7, "the incidents should cause every outcome")
	}
}

// judgeDue splits the entries of a due time where a lost record has made the job start over with it.
func (l *ledger) judgeDue(due time.Time) {
	entries, calls := l.settled(due), l.calls[due]
	l.check(!l.atMostOnce || len(calls) <= 1, due, "AtMostOnce begins the due time twice")
	if len(entries) == 0 {
		l.check(len(calls) == 0, due, "the due time ran, and is recorded as replaced")
		return
	}
	if during(l.unconfirmed, due) {
		l.check(entries[0].State == job.Missed, due, "the due time is %s in a pause that may be over", entries[0].State)
	} else if during(l.pauses, due) {
		l.check(entries[0].State == job.Paused, due, "the due time is %s in a pause", entries[0].State)
	}
	if during(l.beforePauses, due) && has(l.required, due) {
		l.check(entries[0].State == job.Missed, due, "the due time is %s, although it was waiting when a pause began", entries[0].State)
	}
	for _, c := range calls {
		l.check(!within(l.pauses, -1, c.began.Add(-1), c.began), due, "a run begins in a pause, at %v", c.began)
	}
	again := slices.IndexFunc(entries, func(e *entry) bool { return e.epoch > entries[0].epoch && e.Number <= 1 })
	if again < 0 {
		l.judgeEntries(due, entries, calls)
		return
	}
	// Replicas remember the position of their own schedule only.
	l.check(during(l.doubts, due) || !has(l.required, due), due, "the job starts over, although a replica knew of this due time")
	first := slices.IndexFunc(calls, func(c call) bool { return c.epoch >= entries[again].epoch })
	if first < 0 {
		first = len(calls)
	}
	l.judgeEntries(due, entries[:again], calls[:first])
	if e := entries[again]; e.Missed > 0 {
		l.check(e.State == job.Unknown && again == len(entries)-1 && first == len(calls), due, "want only an unknown entry after the loss: %+v", e)
		return
	}
	l.check(!has(l.required, due) || !within(l.doubts, 0, due, l.next(due)), due, "an older due time than the newest is run again")
	l.judgeAttempts(due, entries[again:], calls[first:])
}

// next returns the due time that follows, among those of the schedules in use and those recorded.
func (l *ledger) next(due time.Time) time.Time {
	for _, t := range l.possible[indexAfter(l.possible, due):] {
		if has(l.required, t) || len(l.entries[t]) > 0 {
			return t
		}
	}
	return due.AddDate(10, 0, 0)
}

func (l *ledger) judgeEntries(due time.Time, entries []*entry, calls []call) {
	required, state := has(l.required, due), entries[0].State
	if entries[0].Missed > 0 {
		l.check(len(entries) == 1, due, "the due time is counted twice")
		l.check(len(calls) == 0, due, "the due time ran, and is recorded as %s", state)
		switch state {
		case job.Missed:
			hindered := within(l.blocked, recovery, due, l.next(due)) || during(l.beforePauses, due)
			l.check(!required || hindered, due, "the due time is missed, although it could have begun before the next")
		case job.Paused:
			l.check(!required || during(l.pauses, due), due, "the due time is paused outside a pause")
		default:
			l.check(state == job.Unknown && (during(l.doubts, due) || !required && entries[0].epoch > 0), due, "the due time is %s for no reason", state)
		}
		return
	}
	l.judgeAttempts(due, entries, calls)
	if !required { // Nobody is there to begin it on time.
		return
	}
	if !during(l.disturbed, due) {
		l.check(len(calls) == 1 && entries[len(entries)-1].State != job.Dead, due, "an undisturbed due time has %d calls and is %s", len(calls), state)
		l.check(calls[0].began.Sub(due).Abs() <= time.Second, due, "an undisturbed run begins at %v", calls[0].began)
	}
	for _, c := range calls {
		l.check(c.began.Sub(due) <= recovery || within(l.blocked, recovery, due.Add(runLength), c.began), due, "a run begins as late as %v", c.began)
	}
}

func (l *ledger) judgeAttempts(due time.Time, attempts []*entry, calls []call) {
	limit := 3
	if l.atMostOnce {
		limit = 1
	}
	counted := 0
	for i, a := range attempts {
		// An orderly stop before the next due time does not count.
		if l.atMostOnce || !a.Stopped || !a.Ended.Before(l.next(due)) {
			counted++
		}
		l.check(counted <= limit, due, "the due time begins too often")
		l.check(!a.Stopped || len(calls) > 0 && calls[0].stopped, due, "no stop has interrupted %+v", a)
		l.check(a.Number == i+1, due, "want attempt %d: %+v", i+1, a)
		want := []job.State{job.Dead} // Any outcome may have been lost with its process.
		if during(l.doubts, due) {
			want = append(want, job.Unknown)
		}
		interrupted := slices.Contains(want, a.State)
		if len(calls) > 0 && calls[0].token == a.Token {
			if calls[0].err == nil {
				want = append(want, job.Succeeded)
			} else if a.Error == errWork.Error() {
				want = append(want, job.Failed)
			}
			calls = calls[1:]
		}
		l.check(slices.Contains(want, a.State), due, "want one of %v: %+v", want, a)
		l.check((interrupted && counted < limit) == (a.Number < len(attempts)), due, "an attempt is repeated if and only if it was interrupted: %+v", a)
	}
	l.check(len(calls) == 0, due, "a call is not recorded")
}
