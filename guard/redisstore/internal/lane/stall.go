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
//  2. Further checks pause while silence has another explanation than a dead connection: a late answer, or an empty pool.
//  3. A prompt answer ends the stall, unless a late one has only just come.
//  4. If only the check's ping is prompt, a shard may be slow or writes may be paused. Batches then dial one at a time.
//  5. A connection may still be dead, so a request whose lease is running out overrides the first two rules.

const (
	settleTime    = 500 * time.Millisecond // If all pools grew right after the last late answer, the server would be slow again.
	maxStallPause = 10 * time.Second       // Even a fleet of thousands then dials less often than the server can accept.
	maxStall      = time.Minute            // A server that answers late for longer may have moved far away.

	connectTrips = 4 // A request on a new connection waits for this many answers, with the handshake and the login.
)

// stall is what a lane knows of a server that may have stalled. The lane's mutex protects it.
type stall struct {
	node           *redis.Client // This is the client of that server, or nil if no stall is suspected.
	accepts        bool          // The last check has got a prompt answer on its new connection.
	lateSince      time.Time     // The first late answer came at this time.
	explainedUntil time.Time     // Until this time, a late answer explains any silence.
	settledFrom    time.Time     // From this time on, a prompt answer ends the stall.
}

func (s *stall) suspected() bool { return s.node != nil }

// noteLate pauses the checks. The pause has to outlast both the gap before the next request and the wait for
// that one's answer. But a connection that dies meanwhile is found that much later.
func (s *stall) noteLate(took time.Duration, now time.Time) {
	if s.lateSince.IsZero() {
		s.lateSince = now
	}
	if s.accepts { // The next check has to show whether more than one shard is slow.
		return
	}
	s.explainedUntil = now.Add(min(10*took, maxSilence+2*took, maxStallPause))
	s.settledFrom = now.Add(settleTime)
}

// notePrompt shortens the pause of the checks, and reports whether the last late answer is long enough ago.
func (s *stall) notePrompt(now time.Time) (settled bool) {
	s.explainedUntil = s.settledFrom
	return !now.Before(s.settledFrom)
}

// postpone returns when a check may begin that would otherwise begin at next.
func (s *stall) postpone(next time.Time) time.Time {
	if !s.suspected() {
		return next
	}
	if totalConnections(s.node.PoolStats()) == 0 { // The silent batch is waiting for a handshake of its own.
		next = next.Add(maxStallPause)
	}
	if s.explainedUntil.After(next) {
		return s.explainedUntil
	}
	return next
}

// suspectStall is called before a check dials.
func (l *lane) suspectStall(node *redis.Client) {
	if !l.sparesHandshakes {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stall.node, l.stall.accepts = node, false
}

func (l *lane) isLateLocked(took time.Duration) bool { return took > l.silence(l.link.shortest) }

// noteAnswerLocked takes the round trip of a batch.
func (l *lane) noteAnswerLocked(took time.Duration, now time.Time) {
	switch {
	case !l.stall.suspected():
	case l.isLateLocked(took):
		l.stall.noteLate(took, now)
		l.checks.reschedule()
		knowsDistance := l.link.shortest > 0 && now.Sub(l.stall.lateSince) < maxStall
		if knowsDistance { // A slow server must not pass for a distant one, whose answers would count as prompt.
			return
		}
	default:
		settled := l.stall.notePrompt(now)
		l.checks.reschedule()
		if settled {
			l.stall = stall{}
		}
	}
	l.link.noteTrip(took, now)
}

// notePing takes the round trip of a check on its new connection.
func (l *lane) notePing(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.stall.suspected() {
		return
	}
	now := time.Now()
	if l.isLateLocked(took) {
		l.stall.noteLate(took, now)
	} else {
		l.stall.accepts = l.stall.notePrompt(now)
	}
	l.checks.reschedule()
	l.callLocked(untraced.Background, now)
}

// awaitsConnectionLocked reports whether the next batch has to wait because go-redis would dial a stalled server for it.
func (l *lane) awaitsConnectionLocked() bool {
	if !l.stall.suspected() {
		return false
	}
	if l.hasUrgentRenewalsLocked() && l.urgent.mayDial() {
		return false
	}
	pool := l.stall.node.PoolStats()
	if l.stall.accepts {
		anotherIsDialing := l.flying+l.abandoned > totalConnections(pool)
		return anotherIsDialing
	}
	isPipeline := l.queue.len() > 1 || l.awaitsReplicasLocked()
	if isPipeline && pool.PipelineStats != nil && !l.sendsSinglyLocked() {
		pool = (*redis.PoolStats)(pool.PipelineStats)
	}
	return pool.IdleConns == 0 || l.flying >= int(pool.TotalConns) // A batch may not have taken its connection yet.
}

// sendsSinglyLocked reports whether a few requests should go one by one. Pipelines have a pool of their own,
// so a batch would dial a stalled server although an ordinary connection is idle.
func (l *lane) sendsSinglyLocked() bool {
	if !l.stall.suspected() || l.awaitsReplicasLocked() {
		return false
	}
	pool := l.stall.node.PoolStats()
	pipelineWouldDial := pool.PipelineStats != nil && pool.PipelineStats.IdleConns == 0
	isNoSlower := pool.IdleConns > 0 && l.queue.len() <= connectTrips
	return pipelineWouldDial && isNoSlower
}
