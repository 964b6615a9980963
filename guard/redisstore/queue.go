package redisstore

import (
	cryptorand "crypto/rand"
	"encoding/base64"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/timers"
)

// wakes knows the owners of this process that stand in a line at the server. A
// release there publishes the owner that may come in; it then asks. One that hears
// nothing asks by itself, so a lost message costs time and nothing else.
type wakes struct {
	engine *engine
	id     string // names the channel of this process

	pingAfter time.Duration // of silence on a subscription

	n       atomic.Int32 // waiters: nearly every lock is free, and asks whether there is one
	mu      sync.Mutex
	waiters map[string]*waiter       // by owner
	subs    map[string]*subscription // by node, see channel

	publishDenied time.Time // The server last refused to publish a notification then.
}

// ring stands before the owner of a kept lease: that others want the name is no call to come in.
const ring = "@"

// waiter is an owner from its first question for a place until it is granted the
// lease or gives up.
type waiter struct {
	wake   chan struct{} // has room for one
	notify func()        // It replaces wake for a waiter of a Redlock.
	ticket string        // its place in the line
	timer  *time.Timer
	sub    *subscription
}

func (ws *wakes) init(e *engine) {
	ws.engine, ws.id, ws.pingAfter = e, newOwner(), pingEvery
	ws.waiters, ws.subs = map[string]*waiter{}, map[string]*subscription{}
}

func (ws *wakes) find(owner string) *waiter {
	if ws.n.Load() == 0 {
		return nil
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return ws.waiters[owner]
}

// expect registers an owner that is about to ask for a place in the line: it may be
// called before the answer is read.
func (ws *wakes) expect(owner string, s *subscription, notify func()) *waiter {
	ws.drop(owner) // who keeps a name asks again as the same owner if the answer came too late
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w := &waiter{wake: make(chan struct{}, 1), notify: notify, sub: s}
	ws.waiters[owner] = w
	ws.n.Store(int32(len(ws.waiters)))
	s.users++
	return w
}

// queued notes an owner's place, and returns what to wait for.
func (ws *wakes) queued(w *waiter, a answer) <-chan struct{} {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w.ticket = a.ticket
	every := refreshEvery
	onRedlock := w.notify != nil // Its waiters see a new holder or a closed queue as soon as those that poll do.
	if a.first || onRedlock {
		every = headEvery
	}
	every = every*9/10 + rand.N(every/5)
	w.timer = timers.Rearm(w.timer, every, w.fire)
	return w.wake
}

func (w *waiter) fire() {
	if w.notify != nil {
		w.notify()
		return
	}
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// drop forgets an owner that waits no more.
func (ws *wakes) drop(owner string) {
	if ws.n.Load() == 0 {
		return
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w := ws.waiters[owner]
	if w == nil {
		return
	}
	delete(ws.waiters, owner)
	ws.n.Store(int32(len(ws.waiters)))
	if w.timer != nil {
		w.timer.Stop()
	}
	w.sub.users--
	w.sub.idle = time.Now()
}

// called wakes an owner that may come in.
func (ws *wakes) called(owner string) {
	if w := ws.find(owner); w != nil {
		w.fire()
	}
}

// confirm is called when a subscription stands, and after each break stands again.
func (ws *wakes) confirm(s *subscription) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	s.heard = true
	ws.fireAllLocked(s)
}

// lose is called when a subscription broke. Who keeps a name would not hear of others.
func (ws *wakes) lose(s *subscription) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if s.heard {
		s.heard = false
		ws.fireAllLocked(s)
	}
}

func (ws *wakes) hears(s *subscription) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return s.heard && !s.closed
}

// forgetAfter drops who keeps a name, unless it is called again before: its lease may end
// without a release.
func (ws *wakes) forgetAfter(owner string, d time.Duration) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if w := ws.waiters[ring+owner]; w != nil {
		w.timer = timers.Rearm(w.timer, d, func() { ws.drop(ring + owner) })
	}
}

// fireAllLocked makes every waiter of a subscription ask once.
func (ws *wakes) fireAllLocked(s *subscription) {
	for _, w := range ws.waiters {
		if w.sub == s {
			w.fire()
		}
	}
}

// newOwner makes 128 random bits.
func newOwner() string {
	var b [16]byte
	cryptorand.Read(b[:])
	return base64.RawURLEncoding.EncodeToString(b[:])
}
