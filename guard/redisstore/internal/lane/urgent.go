package lane

import (
	"time"

	"github.com/holdfast-go/holdfast/internal/untraced"
)

// This file finds the requests that cannot wait for the end of a [stall], because their leases are running out.

// A request needs this time and these round trips to get past dead connections, even after a checkPause.
const (
	recoveryTime  = time.Second
	recoveryTrips = 15
)

// Within says that q has to be answered before the end of a lease with this term. It becomes urgent in the last third
// of that term, or sooner if that is too short to get past dead connections.
func (q *Request) Within(since, until time.Time) {
	q.urgentFrom = until.Add(-max(until.Sub(since)/3, recoveryTime))
}

// watchUrgency counts q in [lane.urgent] from its time on, until stop is called.
func (l *lane) watchUrgency(q *Request) (stop func()) {
	l.mu.Lock()
	from := q.urgentFrom.Add(-recoveryTrips * l.link.shortest)
	l.mu.Unlock()
	counted := make(chan struct{})
	timer := time.AfterFunc(time.Until(from), func() {
		defer close(counted)
		l.addUrgent(1)
	})
	return func() {
		if !timer.Stop() {
			<-counted
			l.addUrgent(-1)
		}
	}
}

func (l *lane) addUrgent(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.urgent += n
	l.checks.reschedule()
	l.callLocked(untraced.Background, time.Now())
}
