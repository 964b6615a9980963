package link

import (
	"bufio"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Conn is one connection through a link. Two goroutines read requests and replies
// and let the [Protocol] decide what becomes of them; two others deliver what is
// queued, when the link lets them.
type Conn struct {
	link *Link
	ends [2]socket // by direction: where it leads to
	out  [2]*queue
	mute atomic.Bool // a reply was lost: like on TCP, nothing after it can arrive
	lost atomic.Bool // It is set by Link.Forget.
	dead chan struct{}
	once sync.Once
}

// socket is a TCP or Unix connection.
type socket interface {
	net.Conn
	CloseWrite() error
}

// packet is something to deliver. No bytes means the end of the stream, which
// waits its turn like everything else.
type packet struct {
	bytes []byte
	reset bool // the end is an RST
	at    time.Time
	until <-chan struct{} // if not nil: not before it is closed
}

func newConn(l *Link, client, server socket) *Conn {
	return &Conn{
		link: l,
		ends: [2]socket{ToServer: server, ToClient: client},
		out:  [2]*queue{newQueue(), newQueue()},
		dead: make(chan struct{}),
	}
}

// run returns when the connection is over on both sides.
func (c *Conn) run() {
	var readers, writers sync.WaitGroup
	step := c.link.protocol(c)
	for _, d := range []Direction{ToServer, ToClient} {
		readers.Go(func() { c.read(d, step) })
		writers.Go(func() { c.deliver(d) })
	}
	readers.Wait()
	if c.mute.Load() || c.lost.Load() {
		c.abort() // no end of stream will reach the client's writer
	}
	writers.Wait()
	c.abort()
}

// abort ends both sides with RST.
func (c *Conn) abort() {
	c.once.Do(func() {
		close(c.dead)
		for i, end := range c.ends {
			reset(end)
			c.out[i].close()
		}
	})
}

func reset(s socket) {
	if tcp, ok := s.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = s.Close() // it may be gone already
}

// read calls step until the stream ends, and passes that end on.
func (c *Conn) read(d Direction, step Step) {
	r := bufio.NewReaderSize(counter{c, d}, 16<<10)
	var err error
	for err == nil {
		err = step(d, r)
	}
	orderly := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	c.push(d, packet{reset: !orderly})
}

// counter reads what travels in one direction, and adds it to [Link.Counts].
type counter struct {
	*Conn
	d Direction
}

func (c counter) Read(b []byte) (int, error) {
	n, err := c.ends[1-c.d].Read(b)
	if n > 0 {
		c.link.reads[c.d].Add(1)
		c.link.bytes[c.d].Add(int64(n))
	}
	return n, err
}

func (c *Conn) push(d Direction, p packet) {
	if c.lost.Load() || d == ToClient && c.mute.Load() {
		return
	}
	if len(p.bytes) > 0 && p.until == nil {
		p.until = c.stall(d)
	}
	p.at = time.Now()
	c.out[d].push(p)
}

// deliver writes what is queued until the end of the stream.
func (c *Conn) deliver(d Direction) {
	var last time.Time // when something was delivered
	for {
		p, ok := c.out[d].pop()
		if !ok {
			return
		}
		last = later(last, p.at)
		if p.until != nil {
			select {
			case <-p.until:
			case <-c.dead:
				return
			}
		}
		if !c.write(d, p, last) {
			return
		}
		last = time.Now()
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// write waits until the link lets p pass and writes it; the link was free since
// last. It returns false when nothing follows.
func (c *Conn) write(d Direction, p packet, last time.Time) bool {
	for {
		c.link.delivering.RLock()
		stalled, delay, gap, changed := c.link.state(d, len(p.bytes))
		wait := time.Until(later(p.at.Add(delay), last.Add(gap)))
		if !stalled && wait <= 0 {
			more := c.put(d, p)
			c.link.delivering.RUnlock()
			return more
		}
		c.link.delivering.RUnlock()
		var timer <-chan time.Time
		if !stalled {
			timer = time.After(wait)
		}
		select {
		case <-timer:
		case <-changed:
		case <-c.dead:
			return false
		}
	}
}

func (c *Conn) put(d Direction, p packet) bool {
	if p.reset {
		c.abort()
		return false
	}
	if len(p.bytes) == 0 {
		_ = c.ends[d].CloseWrite() // the other side may be gone already
		return false
	}
	if _, err := c.ends[d].Write(p.bytes); err != nil {
		c.push(1-d, packet{reset: true}) // the sender learns it as slowly as anything else
		return false
	}
	return true
}
