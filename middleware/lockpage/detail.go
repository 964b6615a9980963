package lockpage

import (
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// detail is kept of the locks that were waited for or looked at last.
type detail struct {
	tally tally
	past  [64]past // a ring of calls that are over
	count int
	used  time.Duration // when somebody last waited or looked
}

// past is a call that is over. Times are the age of the page.
type past struct {
	began, granted, ended time.Duration // granted is 0 if it did not get the lock
	inside                string        // the lock around it
	leads                 bool          // It is a call of Lead.
}

func (d *detail) keep(c *call, o guard.Outcome, ended time.Duration) {
	r := c.page.record
	p := past{began: r.age(c.began), ended: ended, inside: c.inside(), leads: c.leads}
	if !c.granted.IsZero() {
		p.granted = r.age(c.granted)
		p.ended = p.granted + o.HeldFor
	}
	d.past[d.count%len(d.past)] = p
	d.count++
}

// calls returns the calls that are kept, oldest first.
func (d *detail) calls() []past {
	if d.count <= len(d.past) {
		return append([]past(nil), d.past[:d.count]...)
	}
	i := d.count % len(d.past)
	return append(append([]past(nil), d.past[i:]...), d.past[:i]...)
}

// inside returns the name of the lock in whose work the call was made, "" if there is none.
func (c *call) inside() string {
	if c.outer == nil || c.outer.lock == c.lock {
		return ""
	}
	return c.outer.lock.name
}

// detail returns the detail of a lock, nil if others need the room more. r.mu is held.
func (r *record) detail(l *lock) *detail {
	d := r.details[l]
	if d == nil && len(r.details) < maxDetails {
		d = &detail{}
		r.details[l] = d
	}
	return d
}

// want makes sure that a lock has a detail. r.mu is held.
func (r *record) want(l *lock, now time.Duration) *detail {
	d := r.detail(l)
	if d == nil {
		r.forgetDetail()
		d = r.detail(l)
	}
	d.used = now
	return d
}

// forgetDetail drops the detail that was not used for longest among a few.
func (r *record) forgetDetail() {
	var oldest *lock
	tries := 0
	for l, d := range r.details {
		if oldest == nil || d.used < r.details[oldest].used {
			oldest = l
		}
		if tries++; tries == 16 {
			break
		}
	}
	delete(r.details, oldest)
}
