package link

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"time"
)

// portLimit is how long Pass and Refuse wait for the port to open or close.
const portLimit = 20 * time.Second

// mode is how bytes travel, by direction.
type mode struct {
	stalled [2]bool
	delay   [2]time.Duration
	rate    int // bytes a second on each connection and way; 0: no limit
}

// Pass ends Delay, Throttle, the Stall methods and Refuse. What was held back is
// delivered now, in order.
func (l *Link) Pass() {
	l.change(func(m *mode) { *m = mode{} })
	for end := time.Now().Add(portLimit); ; time.Sleep(20 * time.Millisecond) {
		err := l.listen()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			l.report(err)
			return
		}
	}
}

// Delay lets every request take request longer to arrive, and every reply
// reply longer.
func (l *Link) Delay(request, reply time.Duration) {
	l.change(func(m *mode) { m.delay = [2]time.Duration{ToServer: request, ToClient: reply} })
}

// Throttle lets each connection carry that many bytes a second each way.
func (l *Link) Throttle(bytes int) {
	l.change(func(m *mode) { m.rate = bytes })
}

// Stall turns the link into a black hole: connections are accepted and stay
// open, but no byte arrives on either side, and no end of a connection. As TCP
// would, the link keeps what is sent and delivers it after [Link.Pass], even
// when the sender has closed its connection by then.
//
// Like every change of mode, Stall first waits for the write that is in progress, so that it never
// splits a request. It therefore blocks while a frozen peer's buffers are full.
func (l *Link) Stall() {
	l.change(func(m *mode) { m.stalled = [2]bool{true, true} })
}

// StallRequests is [Link.Stall] in one direction: replies and messages of the
// server still arrive.
func (l *Link) StallRequests() {
	l.change(func(m *mode) { m.stalled[ToServer] = true })
}

// StallReplies is [Link.Stall] in one direction: the server still receives
// and executes requests.
func (l *Link) StallReplies() {
	l.change(func(m *mode) { m.stalled[ToClient] = true })
}

// Refuse closes the listener: connecting fails, present connections live on.
// [Link.Reset] ends those.
func (l *Link) Refuse() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.listener == nil {
		return
	}
	_ = l.listener.Close() // nothing but accept uses it
	l.listener = nil
	// A process that another test is starting has a copy of the socket between its
	// fork and its exec. The kernel accepts connections until that is closed too.
	for end := time.Now().Add(portLimit); time.Now().Before(end); time.Sleep(time.Millisecond) {
		probe, err := net.DialTimeout("tcp", l.addr, dialLimit)
		if err != nil {
			return
		}
		_ = probe.Close()
	}
	l.report(fmt.Errorf("link: %s still accepts connections", l.addr))
}

// Reset ends every present connection with a TCP RST. What was held back is lost.
//
// The RST may arrive after Reset has returned, because a process that another test is starting keeps
// a copy of the socket until its exec. The next request may therefore still use an ended connection.
func (l *Link) Reset() {
	l.mu.Lock()
	conns := slices.Collect(maps.Keys(l.conns))
	l.mu.Unlock()
	for _, c := range conns {
		c.abort()
	}
}

// Forget silently drops all that is sent on the present connections from now on, as a NAT gateway
// does that has lost its table. They stay open at both ends, and new connections work.
func (l *Link) Forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.conns {
		c.lost.Store(true)
	}
}

// Retarget leads new connections to another server, as a failover would;
// present ones stay. [Link.Reset] ends those.
func (l *Link) Retarget(target string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.target = target
}

func (l *Link) change(f func(*mode)) {
	l.delivering.Lock()
	defer l.delivering.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	f(&l.mode)
	close(l.changed)
	l.changed = make(chan struct{})
}

// state reports whether bytes travel, how long a packet of n bytes takes after it
// was sent and after the one before it, and when to ask again.
func (l *Link) state(d Direction, n int) (stalled bool, delay, gap time.Duration, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mode.rate > 0 {
		gap = time.Duration(n) * time.Second / time.Duration(l.mode.rate)
	}
	return l.mode.stalled[d], l.mode.delay[d], gap, l.changed
}
