// Package lane sends script calls to Redis, many of them in few round trips. It knows no
// lock.
package lane

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

const (
	maxBatch  = 16                     // requests in one batch; with more the server has nothing to do, then we
	maxGroup  = 256                    // renewals in one batch
	width     = 2                      // batches on their way at a time
	fullWidth = 8                      // the same, if the next one is full
	maxWidth  = 64                     // the same, when the server is slow to answer
	slowAfter = 20 * time.Millisecond  // without an answer for this long, one more batch may go
	downAfter = 250 * time.Millisecond // the same, while there is no connection to the server, or it lacks replicas
	parkFor   = 100 * time.Millisecond // an idle worker ends after this

	maxBacklogBatch = 128 // requests in one batch while more than that are queued

	answerWithin = storekit.CallLimit // after this nobody waits for a batch

	quickWithin = 25 * time.Millisecond // a caller may be stuck in a read this long
	quickBelow  = 5 * time.Millisecond  // round trips that make that unlikely
	quickRecent = 5 * time.Second       // since the last answer
	quickPause  = time.Second           // after a caller was stuck, doubled up to quickPauses times
	quickPauses = 6
)

// lane carries requests to one node. While fewer than width batches are on their
// way a request goes at once, alone; otherwise it joins those that go with the
// next batch, which need not wait once it is full. A patient request calls a
// worker, and those that come before it go with it. So a lone caller waits for
// nobody, and many callers share round trips, without a timer.
//
// go-redis does not give up a read when a context is cancelled. So a caller whose
// context may end leaves the sending to a worker, and can stop waiting at any
// time. That costs two switches between goroutines, more than all else a lock
// does; while the node answers promptly, the caller therefore sends itself,
// through a client that gives up after quickWithin, and only then goes the long
// way.
type lane struct {
	rdb   redis.UniversalClient
	quick *redis.Client // for requests that callers send themselves, nil for none

	replication

	bunches bool         // see OneServer
	refused atomic.Int64 // when a bunch was last, in Unix ns

	mu     sync.Mutex
	queue  queue
	called bool // a worker is on its way to take what is in the queue
	flying int
	lastGo time.Time
	parked int       // workers that wait for a load
	loads  chan load // to parked workers, with room for all of them

	patience time.Duration // slowAfter or downAfter
	took     time.Duration // the last round trip
	lastAt   time.Time     // when it ended
	noQuick  time.Time     // not before this
	failures int           // of quick, in a row
}

// load is a batch with a context for go-redis: it ends with nobody's, and has
// the values of the one who sent it. Without a batch it is what is in the queue by
// the time that all who can run have asked.
type load struct {
	ctx   context.Context
	batch []*Request
}

func newLane(rdb redis.UniversalClient, bunches bool) *lane {
	l := &lane{rdb: rdb, bunches: bunches, patience: slowAfter, loads: make(chan load, maxWidth)}
	if c, ok := rdb.(*redis.Client); ok {
		if o := c.Options(); o.WriteTimeout >= 0 && (o.ReadTimeout == 0 || o.ReadTimeout > quickWithin) { // below 0 a connection has no deadlines
			l.quick = quickClient(c)
		}
	}
	return l
}

// do sends q now and waits for its answer or the end of ctx. sent is false if q
// never left and never will. After an error q must not be used again. stuck is true
// if a quick attempt was given up: another one goes the long way.
func (l *lane) do(ctx context.Context, q *Request, now time.Time) (sent, stuck bool, err error) {
	l.mu.Lock()
	if !l.called && !q.Patient && !q.Confirm && l.flying < width && l.queue.len() == 0 && l.quickLocked(now) {
		l.flying++
		l.lastGo = now
		l.mu.Unlock()
		return true, l.sendQuick(ctx, q, now), nil
	}
	q.at = now
	q.done = make(chan bool, 1) // not kept with q: in a bubble of testing/synctest only channels made there can be used
	switch {
	case l.called:
		l.queue.push(q)
	case q.Patient && l.flying < width:
		l.queue.push(q)
		l.called = true
		l.flying++
		l.handLocked(load{ctx: context.WithoutCancel(ctx)})
	case l.mayGoLocked(l.queue.len() + 1), l.flying < maxWidth && now.Sub(l.lastGo) > l.patience:
		var batch []*Request
		if l.queue.len() == 0 {
			q.self[0] = q
			batch = q.self[:]
			l.flying++
			l.lastGo = now
		} else {
			l.queue.push(q)
			batch = l.takeLocked()
		}
		l.handLocked(load{context.WithoutCancel(ctx), batch})
	default:
		l.queue.push(q)
	}
	l.mu.Unlock()
	select {
	case answered := <-q.done:
		if !answered {
			return !q.expired, false, ErrUnanswered
		}
		return true, false, nil
	case <-ctx.Done():
		return !l.withdraw(q), false, context.Cause(ctx)
	}
}

// withdraw takes q back if it was not sent yet.
func (l *lane) withdraw(q *Request) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if q.list != nil {
		q.list.remove(q)
		return true
	}
	return false
}

// ErrUnanswered reports that a request got no answer.
var ErrUnanswered = errors.New("redisstore: no answer within " + answerWithin.String())

func (l *lane) quickLocked(now time.Time) bool {
	return l.quick != nil && l.took > 0 && l.took < quickBelow && now.Sub(l.lastAt) < quickRecent && !now.Before(l.noQuick)
}

// sendQuick sends q on the caller's goroutine and reports whether that was given
// up for want of an answer. The caller's context ends the wait for a connection.
func (l *lane) sendQuick(ctx context.Context, q *Request, now time.Time) (stuck bool) {
	q.cmd.quick = true
	process(func() { _ = l.quick.Process(ctx, q.cmd) }, q)
	err := q.cmd.Err()
	stuck = err != nil && IsTimeout(err) && ctx.Err() == nil
	l.mu.Lock()
	defer l.mu.Unlock()
	if stuck {
		l.noQuick = time.Now().Add(quickPause << min(l.failures, quickPauses))
		l.failures++
	} else if err == nil {
		l.failures = 0
	}
	l.answeredLocked(now)
	l.landedLocked()
	return stuck
}

// answeredLocked notes how long a round trip took.
func (l *lane) answeredLocked(sent time.Time) {
	l.lastAt = time.Now()
	l.took = max(l.lastAt.Sub(sent), 1)
}

// mayGoLocked reports whether a batch of what would be n requests can be sent.
func (l *lane) mayGoLocked(n int) bool {
	return n > 0 && l.flying < width || n >= maxBatch && l.flying < fullWidth
}

// sendOnLocked gives workers what can be sent.
func (l *lane) sendOnLocked() {
	for l.mayGoLocked(l.queue.len()) {
		l.handLocked(load{context.Background(), l.takeLocked()})
	}
}

// takeLocked counts a batch as on its way and returns what has gathered for it.
func (l *lane) takeLocked() []*Request {
	l.flying++
	l.lastGo = time.Now()
	if l.queue.len() > maxBacklogBatch { // Small batches would limit the requests per round trip of a slow link.
		return l.queue.take(maxBacklogBatch)
	}
	return l.queue.take(maxBatch)
}

// handLocked gives a batch to a worker.
func (l *lane) handLocked(next load) {
	if l.parked > 0 {
		l.parked--
		l.loads <- next
		return
	}
	go l.work(next)
}

// work sends batches until there are none and none has come for parkFor.
func (l *lane) work(next load) {
	idle := time.NewTimer(parkFor)
	defer idle.Stop()
	for {
		if next.batch == nil {
			runtime.Gosched()
			l.mu.Lock()
			l.called = false
			l.lastGo, next.batch = time.Now(), l.queue.take(maxGroup)
			l.sendOnLocked()
			l.mu.Unlock()
		}
		late := len(next.batch) > 0 && l.send(next.ctx, next.batch)
		if len(next.batch) > 1 {
			runtime.Gosched() // those who were answered ask for more, and share the next batch
		}
		l.mu.Lock()
		if !late {
			l.flying--
		}
		if l.mayGoLocked(l.queue.len()) {
			next = load{context.Background(), l.takeLocked()}
			l.sendOnLocked()
			l.mu.Unlock()
			continue
		}
		l.parked++
		l.mu.Unlock()
		idle.Reset(parkFor)
		select {
		case next = <-l.loads:
			continue
		case <-idle.C:
		}
		l.mu.Lock()
		if l.parked > 0 {
			l.parked--
			l.mu.Unlock()
			return
		}
		l.mu.Unlock()
		next = <-l.loads // all who were parked have been given one
	}
}

// landedLocked is the end of a request that a caller sent itself, or of a batch that is
// late; a worker sends what has gathered meanwhile.
func (l *lane) landedLocked() {
	l.flying--
	l.sendOnLocked()
}

// send sends a batch and tells all who wait for it. It reports whether that was late: the
// client may have no time-out, and then go-redis waits for ever. The batch counts as
// landed before, and nobody waits for it.
func (l *lane) send(ctx context.Context, batch []*Request) (late bool) {
	sent := time.Now()
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	inTime := context.AfterFunc(ctx, func() {
		l.mu.Lock()
		expired := l.queue.expire(time.Now().Add(-answerWithin / 2)) // Younger requests go with the next batch.
		l.landedLocked()
		l.mu.Unlock()
		for _, q := range slices.Concat(batch, expired) {
			q.done <- false // has room
		}
	})
	process(func() {
		if cluster, is := l.rdb.(*redis.ClusterClient); is && l.replicas > 0 {
			l.sendToNodes(ctx, cluster, batch)
		} else if len(batch) == 1 && !batch[0].Confirm {
			_ = l.rdb.Process(ctx, batch[0].cmd) // the command keeps its error
		} else {
			l.sendAll(ctx, batch)
		}
	}, batch...)
	if !inTime() {
		return true
	}
	l.mu.Lock()
	l.answeredLocked(sent)
	if l.patience = slowAfter; NeverSent(batch[0].cmd.Err()) || slices.ContainsFunc(batch, unconfirmed) {
		l.patience = downAfter
	}
	l.mu.Unlock()
	for _, q := range batch {
		q.done <- true
	}
	return false
}

// process sends requests. If a hook of the client panics, all that were not answered
// fail with it: on this goroutine a panic would end the process.
func process(send func(), batch ...*Request) {
	err := storekit.Call(Panicked, func() error { send(); return nil })
	if err == nil {
		return
	}
	for _, q := range batch {
		if q.cmd.Val() == "" {
			q.cmd.SetErr(err)
		}
	}
}
