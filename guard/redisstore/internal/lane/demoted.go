package lane

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// This file gets requests past the connections to a former primary, which may stay open after its address has
// moved to the new one. go-redis closes each of them at its first rejection, so every repeat removes one.

// A pause follows each pass through the pool. A client with MinIdleConns replaces each closed connection, so
// constant passes would flood a server that stays read-only.
const (
	minDrainPause = 3 * time.Second        // A lease of 10 s still gets a second pass.
	maxDrainPause = 10 * time.Second       // So does one with the default TTL.
	pausePerDial  = 250 * time.Millisecond // The passes then dial less often than one waiting call does.
)

func drainPause(rdb redis.UniversalClient) time.Duration {
	c, is := rdb.(*redis.Client)
	if !is {
		return minDrainPause
	}
	return min(max(time.Duration(c.Options().MinIdleConns)*pausePerDial, minDrainPause), maxDrainPause)
}

// drain limits the repeats of all requests together, since they work on the same pool.
type drain struct {
	pause time.Duration

	mu         sync.Mutex
	left       int // This many more batches may be repeated in the current pass.
	lastRepeat time.Time
}

// allows reports whether a rejected batch may be repeated. It goes by the time at which the batch was sent, so
// that a slow login does not count as a pause.
func (d *drain) allows(sent time.Time, otherConnections int) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if sent.Sub(d.lastRepeat) >= d.pause {
		d.left = otherConnections + 1 // The last repeat gets a new connection.
	}
	if d.left == 0 {
		return false
	}
	d.left--
	d.lastRepeat = time.Now()
	return true
}

// markMisrouted sets [Request.Misrouted] in a batch that has been answered.
func (f *flight) markMisrouted() {
	l := f.lane
	if !slices.ContainsFunc(f.batch, l.metFormerPrimary) {
		return
	}
	// Other batches may have been rejected at the same time. They need repeats too, but the pool no longer has their connections.
	connections := l.connections()
	l.mu.Lock()
	otherBatches := max(l.flying-1, 0)
	l.mu.Unlock()
	if !l.drain.allows(f.sent, connections+otherBatches) {
		return
	}
	for _, q := range f.batch {
		q.Misrouted = l.metFormerPrimary(q)
	}
}

// metFormerPrimary reports whether q has got one of the rejections after which go-redis closes a connection.
func (l *lane) metFormerPrimary(q *Request) bool {
	err := q.cmd.Err()
	if err == nil || !IsServerError(err) {
		return false
	}
	switch c := l.rdb.(type) {
	case *redis.ClusterClient: // It needs a new map of slots rather than a new connection.
		return false
	case *redis.Client:
		if addr, moved := redis.IsMovedError(err); moved {
			return strings.HasSuffix(addr, c.Options().Addr)
		}
	}
	return redis.IsReadOnlyError(err)
}

// connections includes those that are in use, since they return to the pool. It is 0 if a wrapper of the client panics.
func (l *lane) connections() int {
	defer storekit.Recover(Panicked, new(error))
	return totalConnections(l.rdb.PoolStats())
}

func totalConnections(stats *redis.PoolStats) int {
	if stats.PipelineStats == nil {
		return int(stats.TotalConns)
	}
	return int(stats.TotalConns + stats.PipelineStats.TotalConns)
}
