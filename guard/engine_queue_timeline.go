package guard

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// timeline records who has held a name while observed calls waited. A call reads it once, at the end of its
// wait, so that a new holder need not be announced to each. Guard.mu protects it, and is held in this file.
type timeline struct {
	start     time.Time     // The other times count from this one.
	past      []tenure      // It has only those that may still be among the longest of a wait.
	current   tenure        // Its Blocker is zero if no holder is known.
	confirmed time.Duration // At this time current was last known to be true.
}

// tenure is the time for which one holder had the lock.
type tenure struct {
	Blocker
	from, until time.Duration
	outlasted   int // This many later tenures were at least as long.
}

const (
	maxBlockers = 8                     // A wait names at most this many holders.
	minBlocking = 10 * time.Millisecond // On a hot lock, naming briefer holders would cost more than their work.
)

// startTimeline is called when an observed call joins the queue.
func (q *queue) startTimeline() {
	if q.timeline != nil {
		return
	}
	q.timeline = &timeline{start: q.first().began}
	if q.holder != nil {
		q.recordLocalHolder()
	} else {
		q.recordRemoteHolder()
	}
}

// recordLocalHolder records the queue's own holder.
func (q *queue) recordLocalHolder() {
	if c := q.holder; q.timeline != nil {
		since := c.began.Add(c.waited)
		q.record(Blocker{Holder: c.guard.policy.label, Trace: c.holderTrace(), Token: c.token()}, since, since)
	}
}

// recordRemoteHolder records the holder in the last answer, if that was a refusal.
func (q *queue) recordRemoteHolder() {
	acq := q.acquisition
	held, refused := errors.AsType[*HeldError](acq.answer)
	if q.timeline == nil || !refused {
		return
	}
	overtookRelease := held.Token != 0 && held.Token == acq.releasedToken && !held.Rests
	if overtookRelease {
		return
	}
	age, _ := held.HeldFor()
	if age == 1 { // State.Age is 1 ns for a grant of this instant, since 0 means unknown.
		age = 0
	}
	asked := acq.answeredAt.Add(-acq.took)
	q.record(Blocker{Holder: held.Holder, Trace: held.Trace, Token: held.Token, Kept: held.Kept}, asked.Add(-age), asked)
}

// recordVacancy records that no holder is known from now on.
func (q *queue) recordVacancy() {
	if q.timeline != nil {
		now := time.Now()
		q.record(Blocker{}, now, now)
	}
}

// recordOutage keeps an outage from being blamed on the last holder, unless that is still there afterwards.
func (q *queue) recordOutage() {
	if q.timeline != nil {
		q.record(Blocker{}, q.acquisition.downSince, q.acquisition.downSince)
	}
}

// record notes that holder had the lock from since until at least seen.
func (q *queue) record(holder Blocker, since, seen time.Time) {
	tl := q.timeline
	if holder != tl.current.Blocker {
		from := max(since.Sub(tl.start), tl.confirmed)
		oldestWait := from
		if first := q.first(); first != nil {
			oldestWait = first.began.Sub(tl.start)
		}
		tl.endTenure(from, oldestWait)
		tl.current = tenure{Blocker: holder, from: from}
	}
	tl.confirmed = max(tl.confirmed, seen.Sub(tl.start))
}

// endTenure moves the current tenure to the past. A wait that overlaps a tenure contains all later ones, so
// a tenure that enough of those have outlasted is dropped. Of a million tenures, about a hundred remain.
func (tl *timeline) endTenure(until, oldestWait time.Duration) {
	ended := tl.current
	if ended.Blocker == (Blocker{}) {
		return
	}
	ended.until = until
	kept := 0
	for i := range tl.past {
		t := &tl.past[i]
		length := t.until - t.from
		if length <= ended.until-ended.from {
			t.outlasted++
		}
		mayRank := t.outlasted == 0 || t.outlasted < maxBlockers && length >= minBlocking
		if !mayRank || t.until <= oldestWait {
			continue
		}
		if kept != i {
			tl.past[kept] = *t
		}
		kept++
	}
	tl.past = append(tl.past[:kept], ended)
}

// blockers returns the holders that caused most of a wait from began until now, or nil.
func (tl *timeline) blockers(began time.Time) *Blocker {
	from := began.Sub(tl.start)
	var found []Blocker
	var brief Blocker // It is the longest of those below minBlocking.
	consider := func(t *tenure) {
		switch overlap := t.until - max(t.from, from); {
		case overlap >= minBlocking:
			found = addBlocker(found, t.Blocker, overlap)
		case overlap > brief.For:
			brief = t.Blocker
			brief.For = overlap
		}
	}
	for i := range tl.past {
		consider(&tl.past[i])
	}
	if tl.current.Blocker != (Blocker{}) {
		tl.current.until = time.Since(tl.start)
		consider(&tl.current)
	}
	if found == nil && brief.For == 0 {
		return nil
	}
	if found == nil {
		return new(brief)
	}
	slices.SortStableFunc(found, func(a, b Blocker) int { return cmp.Compare(b.For, a.For) })
	for i := 1; i < min(len(found), maxBlockers); i++ {
		found[i-1].Next = &found[i]
	}
	return &found[0]
}

// addBlocker adds up the tenures of one holder, which has several if an outage or a shared holder came between.
func addBlocker(found []Blocker, b Blocker, overlap time.Duration) []Blocker {
	for i := range found {
		f := &found[i]
		sameGrant := f.Token == b.Token || b.Kept // The token of a kept lease rises.
		if sameGrant && f.Trace == b.Trace && f.Holder == b.Holder {
			f.For += overlap
			return found
		}
	}
	b.For = overlap
	return append(found, b)
}
