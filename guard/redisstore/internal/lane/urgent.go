package lane

import (
	"time"

	"github.com/holdfast-go/holdfast/internal/timers"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// This file finds the requests that cannot wait for the end of a [stall], because their leases are running out.

const (
	// A request needs this time and these round trips to get past dead connections, even after a checkPause.
	recoveryTime  = time.Second
	recoveryTrips = 15

	// A lane may dial this often during the reserve of a lease, however many leases it has.
	dialsPerReserve = 5
)

// deadline is the end of the lease that depends on a request. It is zero for other requests.
type deadline struct {
	at      time.Time
	reserve time.Duration // The request is urgent for this long before it.
}

// Within says that q has to be answered before the end of a lease with this term. It becomes urgent in the last third
// of that term, or sooner if that is too short to get past dead connections.
func (q *Request) Within(since, until time.Time) {
	q.deadline = deadline{at: until, reserve: max(until.Sub(since)/3, recoveryTime)}
}

// urgency describes the urgent requests of a lane, whose mutex protects it.
type urgency struct {
	requests int           // This many are unanswered.
	dialGap  time.Duration // The one with the shortest reserve may dial this long after lastSent.
	lastSent time.Time     // Renewals were last sent at this time while a request was urgent.
}

func (u *urgency) add(d deadline) {
	gap := d.reserve / dialsPerReserve
	if u.requests == 0 || gap < u.dialGap {
		u.dialGap = gap
	}
	u.requests++
}

// mayDial does not ask whether another dial is under way, because the network may have dropped that one too.
func (u *urgency) mayDial() bool { return time.Since(u.lastSent) >= u.dialGap }

func (l *lane) hasUrgentRenewalsLocked() bool { return l.urgent.requests > 0 && l.queue.renewals.n > 0 }

// watchDeadline counts a request as urgent from its time on, until stop is called.
func (l *lane) watchDeadline(d deadline) (stop func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	counted, stopped := false, false // The lane's mutex protects these.
	from := d.at.Add(-d.reserve - recoveryTrips*l.link.shortest)
	timer := timers.AfterFunc(time.Until(from), func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if stopped {
			return
		}
		counted = true
		l.urgent.add(d)
		l.checks.reschedule()
		l.callLocked(untraced.Background, time.Now())
	})
	return func() {
		timer.Stop()
		l.mu.Lock()
		defer l.mu.Unlock()
		stopped = true
		if counted {
			l.urgent.requests--
		}
	}
}
