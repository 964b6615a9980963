// Package renew keeps leases alive until they are dropped, and reports those that ended before.
//
// It knows no store and no lock: a lease here is a time that ends unless its [Holder] gets a later
// one. One timer serves all leases of a [Renewer]; a goroutine runs only while a renewal is on its way.
package renew

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/internal/jitter"
	"github.com/holdfast-go/holdfast/internal/stack"
)

const (
	sleepCheck = 250 * time.Millisecond // how often to look whether the machine slept: no timer runs then
	together   = 100 * time.Millisecond // a renewal may go out this much early, to share a round trip
	inFlight   = 3                      // requests on their way for one lease, at most
)

// Term is how long a lease lasts by Go's clock.
type Term struct {
	Asked Moment // before it was asked for
	Until time.Time
}

// Over reports whether the term has ended.
func (t Term) Over(now Moment) bool { return !now.Before(t.end(now)) }

// Young is how much is left of the first third of the term.
func (t Term) Young() time.Duration {
	now := Now()
	return t.length()/3 - now.Sub(t.Asked.Time) - now.sleptSince(t.Asked)
}

func (t Term) length() time.Duration { return t.Until.Sub(t.Asked.Time) }

// end is when the term is over. Go's clock stands still while the machine sleeps, the store's does not.
func (t Term) end(now Moment) time.Time {
	if slept := now.sleptSince(t.Asked); slept > 0 {
		return t.Until.Add(-slept)
	}
	return t.Until
}

// Holder has a lease. The Renewer calls it without holding a lock, and may call it concurrently.
type Holder interface {
	// Renew asks for another term. If it fails the lease stands, unless over is set.
	Renew(ctx context.Context) (t Term, over bool, err error)
	// Renewed is told of each renewal that was confirmed, or that failed while the lease stood.
	Renewed(err error)
	// Lose is told that the lease is over, possibly more than once. err is what the last renewal
	// failed with; nil if the lease ended before one did.
	Lose(l *Lease, err error)
}

// Renewer renews leases. The zero Renewer is ready; all methods may be called concurrently.
type Renewer struct {
	// Failovers is optional, and is set before the first Add. It is polled every sleepCheck, and a change makes all leases due.
	Failovers func() int

	mu        sync.Mutex
	failovers int // the last result of Failovers
	due       queue
	timer     *time.Timer
	rings     time.Time // when the timer fires; zero if it is stopped
	seen      Moment    // the last look at the clock
	flow
}

// Lease is renewed from Add until Drop, or until it is lost. Its fields belong to the Renewer.
type Lease struct {
	renewer *Renewer
	holder  Holder
	ctx     context.Context // of its requests; before the first one it is there for its values
	ttl     time.Duration
	term    Term
	next    time.Time // when to renew it, or to see it end

	dueAfter time.Duration // from term.Asked until it joined the backlog
	queue    *queue        // the Renewer's due or backlog; nil if it is in neither
	slot     int32         // its index there

	dropped  bool
	lost     bool
	cutOff   bool               // it was lost while a renewal was on its way
	touched  bool               // a renewal was sent
	requests int8               // on their way
	inWindow int8               // those of them that are not stuck
	failures int8               // in a row
	err      error              // of the last failure
	stop     context.CancelFunc // ends ctx; nil before the first request
}

// Add renews l every third of ttl, beginning with term t. Requests get ctx's values and end with l. A
// Lease is added once: answers for a former one must not touch the next.
func (r *Renewer) Add(ctx context.Context, l *Lease, h Holder, ttl time.Duration, t Term, now Moment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*l = Lease{renewer: r, holder: h, ctx: ctx, ttl: ttl, term: t}
	next := l.nextRenewal()
	if now.sleptSince(t.Asked) > 0 { // nobody knows what is left of it
		next = now.Time
	}
	if len(r.due)+len(r.backlog) == 0 {
		r.seen = now
	}
	r.schedule(l, next, now)
}

// Drop ends the renewing. It returns the time, whether the lease stood until then, and whether a renewal
// was ever sent: then its end is not certain to others until it is confirmed.
func (l *Lease) Drop() (at time.Time, stood, touched bool) {
	r := l.renewer
	r.mu.Lock()
	defer r.mu.Unlock()
	now := Now()
	stood = !l.dropped && !l.lost && now.Before(l.term.end(now))
	l.dropped = true
	r.remove(l)
	return now.Time, stood, l.touched
}

// Valid reports whether the lease stands now, by the clock and not by a timer. If it is lost, its
// holder has been told when Valid returns.
func (l *Lease) Valid() bool {
	r := l.renewer
	r.mu.Lock()
	if now := Now(); !l.dropped && !now.Before(l.term.end(now)) {
		r.lose(l)
	}
	dropped, lost, err := l.dropped, l.lost, l.err
	r.mu.Unlock()
	if lost && !dropped {
		l.holder.Lose(l, err)
	}
	return !lost && !dropped
}

// Unanswered reports whether the lease was lost while a renewal was waiting for its answer.
func (l *Lease) Unanswered() bool {
	l.renewer.mu.Lock()
	defer l.renewer.mu.Unlock()
	return l.cutOff
}

// Until is when the lease ends if it is not renewed again.
func (l *Lease) Until() time.Time {
	t := l.Term()
	return t.end(Now())
}

// Term is the last one that was confirmed.
func (l *Lease) Term() Term {
	l.renewer.mu.Lock()
	defer l.renewer.mu.Unlock()
	return l.term
}

// Renew renews the lease now, and returns the error of the holder's Renew. Valid then reports whether
// the lease stands.
func (l *Lease) Renew(ctx context.Context) error {
	l.renewer.mu.Lock()
	l.touched = true
	l.renewer.mu.Unlock()
	t, over, err := l.holder.Renew(ctx)
	l.answered(nil, t, over, err)
	return err
}

// nextRenewal is a third of the TTL after the lease was last confirmed, up to 6 % less or 8 % more,
// so that leases taken together do not renew at once for ever. A lease that lasts for less than its
// TTL is renewed soon: until then an outage would end it early.
func (l *Lease) nextRenewal() time.Time {
	third := l.ttl / 3
	if l.term.length() < l.ttl*9/10 {
		return time.Now().Add(min(2*together, third))
	}
	return l.term.Asked.Add(third*94/100 + jitter.Below(third*14/100+1))
}

var errExited = errors.New("guard: the renewal called runtime.Goexit")

// renew sends one renewal, on a goroutine of its own.
func (l *Lease) renew(ctx context.Context, q *request) {
	stack.GrowTo8KiB()
	t, over, err := Term{}, false, errExited
	defer func() { l.answered(q, t, over, err) }()
	t, over, err = l.holder.Renew(ctx)
}

// answered takes the answer to a renewal; q is nil if the holder asked for it. One that comes after
// the end is discarded: it must not bring back what others were told is over.
func (l *Lease) answered(q *request, t Term, over bool, err error) {
	r := l.renewer
	r.mu.Lock()
	now := Now()
	if q != nil {
		r.finish(q, err == nil, now)
	}
	switch {
	case l.dropped || l.lost:
	case over:
		l.err = err
		r.lose(l)
	case !now.Before(l.term.end(now)):
		r.lose(l)
	case err != nil:
		l.err = err
		l.failures = min(l.failures+1, 100)
		left := l.term.end(now).Sub(now.Time)
		if again := now.Add(pause(l.ttl, left, int(l.failures))); l.requests == 0 && again.Before(l.next) {
			r.schedule(l, again, now)
		}
	default:
		l.err, l.failures = nil, 0
		if t.end(now).After(l.term.end(now)) { // answers may overtake each other
			l.term = t
			r.schedule(l, l.nextRenewal(), now)
		}
	}
	r.dispatch(now)
	dropped, lost, last := l.dropped, l.lost, l.err
	r.mu.Unlock()
	switch {
	case dropped:
	case lost:
		l.holder.Lose(l, last)
	default:
		l.holder.Renewed(err)
	}
}

// pause doubles from 100 ms to a tenth of the TTL, with jitter. It shrinks again towards the end of the
// lease, so that a store which is back by then is still asked, and has time for attempts that meet dead connections.
func pause(ttl, left time.Duration, failures int) time.Duration {
	longest := min(ttl/10, max(left/3, ttl/100))
	d := min(100*time.Millisecond<<min(failures-1, 10), max(longest, time.Millisecond))
	return d*3/4 + jitter.Below(d/4+1)
}
