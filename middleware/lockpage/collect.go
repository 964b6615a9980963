package lockpage

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"
)

// What is shown at most.
const (
	maxRows = 200
	maxBars = 8  // calls that wait for one lock
	maxOpen = 16 // calls among the last ones of a lock that are not over
)

// query is what was asked for.
type query struct {
	name string // one lock
	part string // of names to find, as it was typed
	low  string // part in lower case
}

// find returns a query for names with part in them. Space around it does not count, since pasted names often
// have some. Only the first of a long part counts: anybody can write a link, and comparing takes time.
func find(part string) query {
	const most = 100 // bytes
	part = strings.TrimSpace(part)
	part = strings.ToValidUTF8(part[:min(len(part), most)], "")
	return query{part: part, low: strings.ToLower(part)}
}

func (q query) fits(name string) bool {
	return q.low == "" || strings.Contains(strings.ToLower(name), q.low)
}

// collect asks the store what has to be asked, and returns what there is to show. All calls of
// the process wait while it holds the record's mutex, so names are compared and sorted without.
func (p *Page) collect(ctx context.Context, q query) snapshot {
	r := p.record
	v := p.looks.look(ctx, q.name, r.inUse)
	jobs := p.selectJobs(ctx, q, v.service.failed == 0)

	now := time.Now()
	all := r.rank(now, &v)
	found := all
	if q.low != "" {
		found = slices.DeleteFunc(slices.Clone(all), func(k rank) bool { return !q.fits(k.name) })
	}
	s := r.snapshot(now, all, found, &v)
	if q.name != "" {
		s.one = r.one(q.name, now, &v)
	}
	s.jobs = jobs
	s.hidden = p.hide
	s.target = p.target
	return s
}

// snapshot returns what the record and the survey know of all locks, with rows for the first that were found.
func (r *record) snapshot(now time.Time, all, found []rank, v *survey) snapshot {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.summary(now)
	s.known, s.found = len(all), len(found)
	s.service, s.doubt, s.scanned = v.service, v.aboutAll(), v.scan.at
	if v.service.down() {
		s.leases = r.leases()
	}
	for _, k := range all {
		if k.isHeld {
			s.held++
			s.undated = s.undated || !k.isDated
			s.oldest = max(s.oldest, k.held)
		}
		if k.contended {
			s.contended = append(s.contended, r.copyOf(r.lookUp(k.name), now, v))
		}
	}
	for _, k := range found[:min(len(found), maxRows)] {
		s.locks = append(s.locks, r.copyOf(r.lookUp(k.name), now, v))
	}
	return s
}

// summary returns what is not about single locks. r.mu is held.
func (r *record) summary(now time.Time) snapshot {
	age := r.age(now)
	s := snapshot{now: now, start: r.start, self: r.self, all: r.all, used: len(r.locks) > 0}
	s.all.pass(age, r.waiting, r.holding)
	for _, l := range r.locks {
		for _, c := range l.calls {
			switch {
			case c.standsBy():
				s.standbys++
			case c.waits(now):
				s.waiting++
				s.longest = max(s.longest, now.Sub(c.began))
			}
		}
	}
	for _, l := range slices.Backward(r.losses) {
		if l.ended.IsZero() || now.Sub(l.at) < window {
			s.losses = append(s.losses, *l)
		}
	}
	for _, label := range slices.Sorted(maps.Keys(r.classes)) {
		if m := r.classes[label].sum(age); m.calls > 0 {
			s.classes = append(s.classes, class{label, m})
		}
	}
	slices.SortStableFunc(s.classes, func(a, b class) int { return cmp.Compare(b.wait.sum(), a.wait.sum()) })
	return s
}

// leases returns what this process holds, the next to end first. r.mu is held.
func (r *record) leases() (all []lease) {
	for _, l := range r.locks {
		for _, c := range l.calls {
			if c.holds() {
				all = append(all, lease{l.name, c.until})
			}
		}
	}
	slices.SortFunc(all, func(a, b lease) int { return a.until.Compare(b.until) })
	return all
}

// one returns a lock with all that is known of it.
func (r *record) one(name string, now time.Time, v *survey) *seen {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.copyOf(r.lookUp(name), now, v)
	l := r.locks[name]
	if l == nil {
		a := v.answer(name)
		s.unknown = !a.wasTaken && !a.isTaken()
		return &s
	}
	d := r.want(l, r.age(now))
	s.tally, s.past = d.tally.sum(r.age(now)), d.calls()
	for _, c := range l.calls[:min(len(l.calls), maxOpen)] { // they have no end yet
		p := past{began: r.age(c.began), inside: c.inside(), leads: c.leads}
		if !c.granted.IsZero() {
			p.granted = r.age(c.granted)
		}
		s.past = append(s.past, p)
	}
	return &s
}
