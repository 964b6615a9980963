package jobyear_test

import (
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard/job"
)

// judgeChanges checks that a change of schedule neither costs a run nor adds more than one.
func (l *ledger) judgeChanges() {
	// A beat is a due time that ran or shows in the history as not run, or a run of OncePer.
	beats := slices.DeleteFunc(slices.Clone(l.possible), func(due time.Time) bool { return len(l.settled(due)) == 0 })
	for _, move := range l.moves {
		beats = append(beats, move.from)
	}
	slices.SortFunc(beats, time.Time.Compare)
	for i := range beats[1:] {
		s := span{beats[i], beats[i+1]}
		gap := max(longestGap(l.dues[0], s), longestGap(l.dues[1], s))
		l.check(s.to.Sub(s.from) <= gap*3/2, s.to, "a beat is lost since %v; the schedules have gaps of up to %v", s.from, gap)
	}
	for _, due := range l.possible {
		if slices.ContainsFunc(l.entries[due], func(e *entry) bool { return e.State == job.Replaced }) {
			l.judgeReplaced(due, beats)
		} else {
			l.check(!l.ranByOncePer(due), due, "the run of OncePer does not replace this due time")
		}
	}
	for i, trail := range l.trailing {
		extra := slices.DeleteFunc(slices.Clone(between(l.dues[l.uses[i].rule], trail)), func(due time.Time) bool {
			return len(l.calls[due]) == 0 || has(l.required, due) || l.trailsLater(due, i)
		})
		l.check(len(extra) <= 1, trail.from, "a schedule that has left is run at %v", extra)
	}
}

// trailsLater reports whether a due time also trails a use of the same rule after the one with index i.
func (l *ledger) trailsLater(due time.Time, i int) bool {
	for k := i + 1; k < len(l.uses); k++ {
		if l.uses[k].rule == l.uses[i].rule && l.trailing[k].has(due) {
			return true
		}
	}
	return false
}

// ranByOncePer reports whether a due time is the first after a run of OncePer, and within
// both a tenth of a gap and the cool-down.
func (l *ledger) ranByOncePer(due time.Time) bool {
	return slices.ContainsFunc(l.moves, func(move span) bool {
		u := l.uses[slices.IndexFunc(l.uses, func(u use) bool { return u.from.After(move.from) })]
		dues := l.dues[u.rule]
		i := indexAfter(dues, u.from)
		return dues[i].Equal(due) && due.Sub(u.from) < min(due.Sub(dues[i-1])/10, shortestGap(dues)/10*9)
	})
}

func (l *ledger) judgeReplaced(due time.Time, beats []time.Time) {
	settled := len(l.settled(due)) > 0
	if l.ranByOncePer(due) {
		l.check(!settled, due, "a run of OncePer stands for the due time, and yet it is dealt with again")
		return
	}
	// A replica with a slow clock is late by the fast one's, but it still has to deal with the due time.
	late := settled && l.skews == ownClocks && during(l.disturbed, due)
	l.check(!has(l.required, due) || late || during(l.blocked, due), due, "the due time is replaced while a replica of its schedule is up")
	other := l.dues[0]
	if has(other, due) {
		other = l.dues[1]
	}
	reach := longestGap(other, span{due.Add(-1), due.Add(1)}) / 2
	l.check(len(between(beats, span{due.Add(-reach), due.Add(reach)})) > 0 || due.Add(reach).After(l.now()),
		due, "the due time is replaced, but nothing within %v stands for it", reach)
}
