package lane

import (
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/internal/untraced"
)

// This file spares a stalled server new connections with TLS. A handshake costs it as much as a hundred requests, and all
// processes of a fleet meet a stall together. So their checks and their growing pools would keep it slow for ever.
//
//  1. Once a check dials, the lane suspects a stall, and batches wait for the connections that the pool has.
//  2. A late answer confirms the stall, and pauses the checks.
//  3. A prompt answer ends the stall, unless a late one has only just come.
//  4. A connection may still be dead, so a request whose lease is running out overrides the first two rules.

const (
	settleTime = 500 * time.Millisecond // If all pools grew right after the last late answer, the server would be slow again.
	maxStall   = time.Minute            // A server that answers late for longer may have moved far away.

	// A request needs this time and these round trips to get past dead connections, even after a checkPause.
	recoveryTime  = time.Second
	recoveryTrips = 15

	maxUrgentDials = 2 // One dial may hang.
)

// stall is what a lane knows of a server that may have stalled. The lane's mutex protects it.
type stall struct {
	node        *redis.Client // This is the client of that server, or nil if no stall is suspected.
	since       time.Time     // The first check dialled at this time.
	checksFrom  time.Time     // The checks pause until this time.
	settledFrom time.Time     // From this time on, a prompt answer ends the stall.
}

func (s *stall) suspected() bool { return s.node != nil }

// latePause is how long no check follows a late answer. It has to outlast both the gap before the next request
// and the wait for that one's answer. But a connection that dies meanwhile is found that much later.
func latePause(took time.Duration) time.Duration {
	return min(10*took, maxSilence+2*took, answerWithin)
}

// suspectStall is called before a check dials.
func (l *lane) suspectStall(node *redis.Client) {
	if !l.sparesHandshakes {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.stall.suspected() {
		l.stall.since = time.Now()
	}
	l.stall.node = node
}

// judgeStallLocked takes the round trip of a batch, or of the ping on a new connection.
func (l *lane) judgeStallLocked(took time.Duration, now time.Time) {
	s := &l.stall
	switch {
	case !s.suspected():
		return
	case took > l.silence(l.link.shortest):
		s.checksFrom, s.settledFrom = now.Add(latePause(took)), now.Add(settleTime)
	case now.Before(s.settledFrom):
		s.checksFrom = s.settledFrom
	default:
		*s = stall{}
	}
	l.checks.reschedule()
}

// noteTripLocked takes the round trip of a batch.
func (l *lane) noteTripLocked(took time.Duration, now time.Time) {
	l.judgeStallLocked(took, now)
	// A slow server must not pass for a distant one, whose answers would all count as prompt.
	isStalled := l.stall.suspected() && now.Sub(l.stall.since) < maxStall
	if isStalled && took > l.link.shortest && l.link.shortest > 0 {
		return
	}
	l.link.noteTrip(took, now)
}

// notePing lets the waiting requests go if a new connection has answered promptly.
func (l *lane) notePing(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stall.suspected() {
		now := time.Now()
		l.judgeStallLocked(took, now)
		l.callLocked(untraced.Background, now)
	}
}

// awaitsConnectionLocked reports whether the next batch has to wait because go-redis would dial a stalled server for it.
func (l *lane) awaitsConnectionLocked() bool {
	if !l.stall.suspected() {
		return false
	}
	pool := l.stall.node.PoolStats()
	connections := int(pool.TotalConns)
	if pool.PipelineStats != nil {
		connections += int(pool.PipelineStats.TotalConns)
	}
	if l.urgent > 0 && l.queue.renewals.n > 0 {
		dialing := l.flying + l.abandoned - connections
		return dialing >= maxUrgentDials
	}
	isPipeline := l.queue.len() > 1 || l.replicas > 0
	if isPipeline && pool.PipelineStats != nil {
		pool = (*redis.PoolStats)(pool.PipelineStats)
	}
	return pool.IdleConns == 0 || l.flying >= int(pool.TotalConns) // A batch may not have taken its connection yet.
}

// Within says that q has to be answered before the end of a lease with this term. It becomes urgent in the last third.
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
