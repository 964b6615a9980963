package lockpage

import (
	"cmp"
	"slices"
	"time"
)

// rank is what decides the place of a lock on the page.
type rank struct {
	name      string
	contended bool // It has a long wait, a queue or work without a lease, so it may make the headline.
	first     bool // It matters now: work goes on without the lock, or somebody has waited for long.
	isLocal   bool // This process has used it in the last 5 minutes.
	isHeld    bool
	isDated   bool // The whole age of its oldest hold is known.
	longest   time.Duration
	held      time.Duration
	used      time.Duration
}

func byRank(a, b rank) int {
	if order := cmp.Or(trueFirst(a.first, b.first), cmp.Compare(b.longest, a.longest), trueFirst(a.contended, b.contended)); order != 0 {
		return order
	}
	return cmp.Or(trueFirst(a.isLocal, b.isLocal), cmp.Compare(b.held, a.held), cmp.Compare(b.used, a.used), cmp.Compare(a.name, b.name))
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// rank returns the locks that this process has used in the last 5 minutes and those that the store
// has shown as taken, in the order of the page.
func (r *record) rank(now time.Time, v *survey) []rank {
	ranks := r.rankRecorded(now, v)
	ranked := make(map[string]bool, min(len(ranks), len(v.answers)))
	for _, k := range ranks {
		if v.answers[k.name].isTaken() {
			ranked[k.name] = true
		}
	}
	for name, a := range v.answers {
		if ranked[name] || !a.isTaken() {
			continue
		}
		if k, isTaken := r.rankOf(&lock{name: name}, now, v); isTaken {
			ranks = append(ranks, k)
		}
	}
	slices.SortFunc(ranks, byRank)
	return ranks
}

func (r *record) rankRecorded(now time.Time, v *survey) []rank {
	r.mu.Lock()
	defer r.mu.Unlock()
	ranks := make([]rank, 0, len(r.locks))
	for _, l := range r.locks {
		if len(l.calls) == 0 && r.age(now)-l.used > window {
			continue
		}
		k, _ := r.rankOf(l, now, v)
		k.isLocal = true
		ranks = append(ranks, k)
	}
	return ranks
}

// rankOf also reports whether the lock is held, in a cool-down or queued for. r.mu is held if l is in the record.
func (r *record) rankOf(l *lock, now time.Time, v *survey) (k rank, isTaken bool) {
	k = rank{name: l.name, longest: l.longest.longest(r.age(now)), used: l.used}
	for _, c := range l.calls {
		switch {
		case c.loss != nil:
			k.first = true
		case c.waits(now):
			k.first = k.first || r.wantedFor(l, c.began, now) >= longWait
			k.longest = max(k.longest, now.Sub(c.began))
		}
	}
	a := v.answer(l.name)
	if len(l.calls) == 0 && l.elsewhere == nil && !a.isTaken() { // Most locks are idle.
		return k, false
	}
	s := seen{holding: r.holdingOf(l, now, v), elects: l.elects, queue: r.othersIn(l, v)}
	if s.queueWaits() {
		k.first = k.first || s.queuedFor() >= longWait
		k.longest = max(k.longest, s.queuedFor())
	}
	k.contended = k.first || len(s.queue) > 0
	if g := s.holder(); g != nil && !g.rests && s.doubt == "" {
		oldest := s.holders[0]
		k.isHeld, k.isDated, k.held = true, oldest.isDated(), oldest.heldFor(now)
	}
	return k, len(s.holders) > 0 || len(s.queue) > 0
}

// inUse returns the locks for which this process has calls.
func (r *record) inUse() (u inUse) {
	type waited struct {
		name  string
		since time.Time
	}
	var urgent []waited
	now := time.Now()
	isUrgent := func(c *call) bool { return c.loss != nil || c.waits(now) }
	r.mu.Lock()
	for _, l := range r.locks {
		if i := slices.IndexFunc(l.calls, isUrgent); i >= 0 {
			urgent = append(urgent, waited{l.name, l.calls[i].began})
		} else if len(l.calls) > 0 {
			u.others = append(u.others, l.name)
		}
	}
	r.mu.Unlock()
	slices.SortFunc(urgent, func(a, b waited) int { return a.since.Compare(b.since) })
	for _, w := range urgent {
		u.urgent = append(u.urgent, w.name)
	}
	return u
}
