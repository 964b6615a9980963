package jobyear_test

import (
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard/job"
)

// span includes both of its ends.
type span struct{ from, to time.Time }

func (s span) has(t time.Time) bool { return !t.Before(s.from) && !t.After(s.to) }

// within reports whether one of the spans, extended by slack, lasts from one time to the other.
func within(spans []span, slack time.Duration, from, to time.Time) bool {
	return slices.ContainsFunc(spans, func(s span) bool { return !from.Before(s.from) && !to.After(s.to.Add(slack)) })
}

func during(spans []span, t time.Time) bool { return within(spans, 0, t, t) }

// ledger has the due times of a year that has been played, each with its entries.
type ledger struct {
	*world
	required []time.Time // Their schedule was in use.
	trailing []span      // The job could not know yet that a schedule had left. There is one for each use.
	possible []time.Time // the required and the trailing due times
	entries  map[time.Time][]*entry
}

// newLedger fails for any call or entry that was not due, and for a wrong count in an entry.
func newLedger(w *world) *ledger {
	l := &ledger{world: w, entries: map[time.Time][]*entry{}}
	for _, u := range w.uses {
		trail := span{u.to, w.retired(u)}
		l.trailing = append(l.trailing, trail)
		l.required = append(l.required, between(w.dues[u.rule], u.span)...)
		l.possible = append(l.possible, between(w.dues[u.rule], span{u.from, trail.to})...)
	}
	for _, times := range []*[]time.Time{&l.required, &l.possible} {
		slices.SortFunc(*times, time.Time.Compare)
		*times = slices.Compact(*times)
	}
	for due := range w.calls {
		l.check(has(l.possible, due), due, "the function is called, although this is no due time")
	}
	for _, e := range w.history {
		l.check(has(l.possible, e.Due) && (e.Missed == 0 || has(l.possible, e.FirstDue)), e.Due, "this is no due time: %+v", e)
		dues := []time.Time{e.Due}
		if e.Missed > 0 {
			dues = l.leftOut(e)
		}
		for _, due := range dues {
			l.entries[due] = append(l.entries[due], e)
		}
	}
	return l
}

// retired returns when the job has to know that a use has ended. That is once a replica has seen
// that nobody takes a due time which it could have taken, and the store has kept that.
func (w *world) retired(u use) time.Time {
	own, other := w.dues[u.rule], w.dues[1-u.rule]
	// The record says that RunDue serves a schedule until Run has taken one of its due times.
	taken := own[indexAfter(own, u.to)-1]
	polled := slices.ContainsFunc(w.polls, func(s span) bool { return !s.from.After(u.to) && !s.to.Before(taken) })
	unseen := slices.Concat(w.blocked, w.setBacks)
	for left := u.to; ; {
		due := own[indexAfter(own, left)]
		t := due.Add(time.Minute)
		if polled { // The first due time may be made up, and the schedule then has another chance.
			t = own[indexAfter(own, due)].Add(2 * time.Hour)
		}
		if during(w.polls, t) {
			t = other[indexAfter(other, t)]
		}
		i := slices.IndexFunc(unseen, func(s span) bool { return !s.from.After(t) && s.to.After(due) })
		if i < 0 {
			return t.Add(recovery)
		}
		left = unseen[i].to
	}
}

// open returns those of the due times that no earlier entry of e's record has dealt with.
// Neither is one open that began in the moment when e was recorded.
func (l *ledger) open(dues []time.Time, e *entry) []time.Time {
	together := slices.IndexFunc(l.history, func(run *entry) bool { return run.Number == 1 && run.Began.Equal(e.Began) })
	return slices.DeleteFunc(slices.Clone(dues), func(due time.Time) bool {
		return together >= 0 && l.history[together].Due.Equal(due) ||
			slices.ContainsFunc(l.entries[due], func(old *entry) bool { return old.State != job.Replaced && old.epoch == e.epoch })
	})
}

// leftOut checks the count of an entry for a series of due times, and returns those that it stands for.
func (l *ledger) leftOut(e *entry) []time.Time {
	s := span{e.FirstDue, e.Due}
	both := between(l.possible, s)
	if e.State == job.Paused { // Merged entries add up the due times of both rules, and earlier forms overlap.
		least := min(len(between(l.dues[0], s)), len(between(l.dues[1], s)))
		if slices.Equal(both, between(l.dues[0], s)) || slices.Equal(both, between(l.dues[1], s)) {
			least = len(between(l.required, s))
		}
		l.check(least <= e.Missed && e.Missed <= len(both), e.Due, "want a count from %d to %d: %+v", least, len(both), e)
		return slices.DeleteFunc(slices.Clone(both), func(due time.Time) bool {
			return slices.ContainsFunc(l.entries[due], func(old *entry) bool { return old.State == job.Paused })
		})
	}
	for _, dues := range l.dues {
		own := l.open(between(dues, s), e)
		if len(own) != e.Missed || !own[0].Equal(e.FirstDue) || !own[len(own)-1].Equal(e.Due) {
			continue
		}
		if e.State == job.Replaced {
			return own
		}
		return l.open(both, e)
	}
	l.check(false, e.Due, "the count fits neither rule, or a due time is counted twice: %+v", e)
	return nil
}

// settled returns the entries of a due time without those that say replaced.
func (l *ledger) settled(due time.Time) []*entry {
	return slices.DeleteFunc(slices.Clone(l.entries[due]), func(e *entry) bool { return e.State == job.Replaced })
}
