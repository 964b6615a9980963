package lockpage

import (
	"math"
	"slices"
	"time"
)

// tally counts how calls went over the last 5 minutes, and in the one that is not over yet.
type tally struct {
	minutes [6]minute // a ring
	clock   minutes
	last    holds
}

type minute struct {
	calls, waited, gaveUp uint32
	wait, hold            lengths
}

// minutes is the number of the newest minute in a ring of 6.
type minutes int64

// turn moves on to the minute of age, and clears those that were skipped. It returns the index
// of the minute in the ring.
func (m *minutes) turn(age time.Duration, forget func(i int)) int {
	now := minutes(age / time.Minute)
	for n := max(*m+1, now-5); n <= now; n++ {
		forget(int(n % 6))
	}
	*m = max(*m, now)
	return int(*m % 6)
}

// now returns the minute to count in.
func (t *tally) now(age time.Duration) *minute {
	return &t.minutes[t.clock.turn(age, func(i int) { t.minutes[i] = minute{} })]
}

// sum returns all minutes as one.
func (t *tally) sum(age time.Duration) (all minute) {
	t.now(age)
	for i := range t.minutes {
		m := &t.minutes[i]
		all.calls += m.calls
		all.waited += m.waited
		all.gaveUp += m.gaveUp
		all.wait.merge(&m.wait)
		all.hold.merge(&m.hold)
	}
	return all
}

// peak is the longest of the durations of the last 5 minutes.
type peak struct {
	seconds [6]float32
	clock   minutes
}

func (p *peak) add(age, d time.Duration) {
	i := p.clock.turn(age, func(i int) { p.seconds[i] = 0 })
	p.seconds[i] = max(p.seconds[i], float32(d.Seconds()))
}

func (p *peak) longest(age time.Duration) (d time.Duration) {
	p.add(age, 0)
	for _, s := range p.seconds {
		d = max(d, time.Duration(float64(s)*float64(time.Second)))
	}
	return d
}

// lengths counts durations from 50 µs to a day.
type lengths struct {
	bins        [62]uint32 // two bins on, durations are twice as long
	least, most time.Duration
}

const shortest = 50 * time.Microsecond

func (l *lengths) add(d time.Duration) {
	i := 0
	if d > shortest {
		i = min(len(l.bins)-1, 1+int(2*math.Log2(float64(d)/float64(shortest))))
	}
	l.bins[i]++
	l.extend(d, d)
}

func (l *lengths) extend(least, most time.Duration) {
	if l.most == 0 || least < l.least {
		l.least = least
	}
	l.most = max(l.most, most)
}

func (l *lengths) merge(m *lengths) {
	for i, n := range m.bins {
		l.bins[i] += n
	}
	if m.most > 0 {
		l.extend(m.least, m.most)
	}
}

func (l *lengths) count() (n uint32) {
	for _, c := range l.bins {
		n += c
	}
	return n
}

// quantile returns the duration that a share of all does not exceed, within a tenth or two; 0
// if there is none.
func (l *lengths) quantile(share float64) time.Duration {
	rest := share * float64(l.count())
	for i, n := range l.bins {
		if n > 0 && rest <= float64(n) {
			d := time.Duration(float64(shortest) * math.Exp2((float64(i)-1+rest/float64(n))/2))
			return min(max(d, l.least), l.most)
		}
		rest -= float64(n)
	}
	return 0
}

// sum returns all durations together, within a tenth or two.
func (l *lengths) sum() (d time.Duration) {
	for i, n := range l.bins {
		d += time.Duration(float64(n) * float64(shortest) * math.Exp2((float64(i)-0.5)/2))
	}
	return d
}

// holds is how long the last holds took. Unlike a tally it is not forgotten while a lock is stuck.
type holds struct {
	seconds [7]float32 // a ring
	next    uint8
	known   uint8
}

func (h *holds) add(d time.Duration) {
	h.seconds[h.next] = float32(max(d, shortest).Seconds())
	h.next = (h.next + 1) % uint8(len(h.seconds))
	h.known = min(h.known+1, uint8(len(h.seconds)))
}

// median returns 0 if no hold is known.
func (h *holds) median() time.Duration {
	if h.known == 0 {
		return 0
	}
	all := h.seconds
	known := all[:h.known]
	slices.Sort(known)
	return time.Duration(float64(known[len(known)/2]) * float64(time.Second))
}

// retryPause is how long callers that gave up may take until they try again.
const retryPause = 5 * time.Second

// stretch is a time in which somebody always waited, one call or several after each other.
type stretch struct{ from, to time.Duration }

// with returns the stretch with one more wait, or that wait alone if there was a break before it.
func (s stretch) with(from, to time.Duration) stretch {
	if s.to > 0 && from <= s.to+retryPause {
		from = min(from, s.from)
	}
	return stretch{from, to}
}
