package guard

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard/internal/health"
	"github.com/holdfast-go/holdfast/guard/internal/recheck"
	"github.com/holdfast-go/holdfast/guard/internal/renew"
	"github.com/holdfast-go/holdfast/guard/internal/undo"
	"github.com/holdfast-go/holdfast/internal/optional"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// core is what all Guards of one [New] share: the store, the calls of this process with their queues, and the
// parts that renew and release leases.
type core struct {
	// New sets these, and any goroutine may read them.
	store    safeStore          // It is the user's store, with its panics turned into errors.
	identity any                // It is equal for cores that share a store.
	recheck  recheck.Func       // It is nil unless the store is a memstore, which refers to it weakly.
	closed   <-chan struct{}    // It is closed once Close or Shutdown has been called.
	end      context.CancelFunc // It closes that channel.
	refusing chan struct{}      // It is closed once not even running work may make calls.
	aborting context.Context    // It ends once Shutdown has cancelled the work that was left.
	abort    context.CancelFunc // It ends that context.

	// These synchronize themselves, so any goroutine may use them.
	health    *health.Monitor // It measures round trips, and decides whether silence is an outage.
	renewer   renew.Renewer   // It renews the leases of all calls.
	undos     *undo.Queue     // It repeats releases in the background. Adding one needs mu, since that changes busy.
	acquiring renew.Gate      // It paces a burst of acquisitions.
	releasing renew.Gate      // It paces a burst of releases.
	hasSaved  atomic.Bool     // A value was saved, which shows that saving works through the store's layers.
	begun     runs.Begun      // It has the due times that jobs have begun. Only package job uses it.
	checks    runs.Window     // It paces a burst of jobs that are due together. Only package job uses it.

	// mu is written Guard.mu in comments. It protects all fields below, the queues, and part of each [call].
	mu sync.Mutex

	alone     map[string]*call  // It has the call of each name that has needed no queue so far.
	queues    map[string]*queue // It has the queue of each name that has one. No name is in both maps.
	working   []*call           // It has the calls whose work has begun and that have not left, in no order.
	scheduled int               // This many waiting calls of all queues have a schedule of their own.
	sweep                       // It ends the requests of the fast path, and each first release, at their time limits.

	shared  map[string]sharedName  // It counts the holders of each name's permits in this process.
	floors  map[string]fence.Token // It has the lowest token for a name's next grant, see [call.Refused].
	streaks map[string]streak      // It counts the short calls in a row for names that may be kept.
	kept    int                    // This many queues have a kept lease.

	stage    stage         // It says which calls the Guard still accepts.
	stopping int           // This many calls of ShutdownWith have servers that may still accept requests.
	busy     int           // Close waits for this many calls, and goroutines that work for them.
	idle     chan struct{} // The first Close or Shutdown makes it, and it is closed once busy is 0.
}

func newCore(store Store) *core {
	life, end := context.WithCancel(context.Background())
	c := &core{store: safeStore{store}, alone: map[string]*call{}, queues: map[string]*queue{}, closed: life.Done(), end: end}
	c.refusing = make(chan struct{})
	c.aborting, c.abort = context.WithCancel(context.Background())
	c.health = c.store.newMonitor()
	if counter, ok := As[optional.FailoverCounter](store); ok {
		c.renewer.Failovers = counter.Failovers
	}
	c.undos = c.newUndoQueue()
	c.identity = c
	if reflect.ValueOf(store).Comparable() {
		c.identity = store
	}
	return c
}

// unlocked calls f without Guard.mu, which is held before and afterwards, also during a panic or Goexit.
func (g *core) unlocked(f func()) {
	g.mu.Unlock()
	defer g.mu.Lock()
	f()
}

// enterLocked counts a call, a request or a goroutine for which Close waits. Guard.mu is held.
func (g *core) enterLocked() { g.busy++ }

// leaveLocked ends what [core.enterLocked] has counted, and lets Close return after the last one. Guard.mu is held.
func (g *core) leaveLocked() {
	g.busy--
	closing := g.idle != nil
	if closing && g.busy == 0 {
		close(g.idle)
	}
}

// leave is leaveLocked for a caller that does not hold Guard.mu.
func (g *core) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leaveLocked()
}

// backgroundLocked runs f on a goroutine for which Close waits. Guard.mu is held, and busy must be above 0,
// since idle can be closed only once.
func (g *core) backgroundLocked(f func()) {
	g.enterLocked()
	go func() {
		defer g.leave()
		f()
	}()
}

// isInUse reports whether a call of this process holds name exclusively or waits for it. Guard.mu is held.
func (g *core) isInUse(name string) bool { return g.alone[name] != nil || g.queues[name] != nil }

// addAlone lists c as the only call for its name. Guard.mu is held.
func (g *core) addAlone(c *call) { g.alone[c.name] = c }

// removeAlone forgets the name of a call that has needed no queue. Guard.mu is held.
func (g *core) removeAlone(c *call) { delete(g.alone, c.name) }

// addQueue lists q in place of the call that was alone. Guard.mu is held.
func (g *core) addQueue(q *queue) {
	g.queues[q.name] = q
	delete(g.alone, q.name)
}

// removeQueue forgets a queue that has no holder and no waiting call. Guard.mu is held.
func (g *core) removeQueue(q *queue) { delete(g.queues, q.name) }

// addWorking lists c as working. It and removeWorking take constant time, and far less of it than a map would.
// Guard.mu is held.
func (g *core) addWorking(c *call) {
	g.working = append(g.working, c)
	c.slot = int32(len(g.working))
	g.addSharer(c)
}

// removeWorking gives c's slot to the last working call. It does nothing if c is not listed. Guard.mu is held.
func (g *core) removeWorking(c *call) {
	if c.slot == 0 {
		return
	}
	last := len(g.working) - 1
	moved := g.working[last]
	g.working[c.slot-1] = moved
	moved.slot = c.slot

	g.working[last] = nil
	g.working = g.working[:last]
	c.slot = 0
	g.removeSharer(c)
}

// crowdPause returns the shortest sleep of a call with a schedule. It is positive only if more than crowdFrom such
// calls wait. Guard.mu is held.
func (g *core) crowdPause() time.Duration {
	return time.Duration(g.scheduled-crowdFrom) * sleepPerWaiter
}

// keyOf returns the key under which the work around an operation on name records its [trouble].
func (g *core) keyOf(operation, name string) innerKey {
	return innerKey{store: g.identity, operation: operation, name: name}
}

// offerRecheck lets a memstore below g bring a renewal forward, when a test makes it lose a lock.
func (g *core) offerRecheck() {
	if store, ok := As[recheck.Store](g.store); ok {
		g.recheck = g.recheckLeases
		recheck.Register(store, &g.recheck)
	}
}

// recheckLeases renews the leases of owners now, so their work ends just as after a scheduled renewal. It also stops
// keeping them, or the next call would begin under a lease that is gone. It takes Guard.mu itself.
func (g *core) recheckLeases(owners []string) {
	var leases []*renew.Lease
	kept := map[*queue]*keptLease{}
	g.mu.Lock()
	for _, c := range g.working {
		if c.phase != phaseDone && slices.Contains(owners, c.owner) {
			leases = append(leases, c.term)
		}
	}
	for _, q := range g.queues {
		if q.kept != nil && slices.Contains(owners, q.holder.lease.Owner) {
			kept[q] = q.kept
		}
	}
	g.mu.Unlock()

	for q, k := range kept {
		q.checkKept(k, true)
	}
	for _, l := range leases {
		_ = l.Renew(context.Background()) // The holder is notified of the result.
	}
}
