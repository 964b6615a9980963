package link

import (
	"slices"
	"sync"
	"sync/atomic"
)

// Stalled is the fault of a single connection, such as a lost packet causes. All methods may be called concurrently.
type Stalled struct {
	direction     Direction
	links         []*Link
	conn          atomic.Pointer[Conn]
	caught, ended chan struct{}
	end           sync.Once
}

// StallNext holds back the next bytes that travel in direction d on any of links, and all that follows them on their
// connection. Other connections work. The caller must end the fault with [Stalled.Pass] or [Stalled.Reset].
func StallNext(d Direction, links ...*Link) *Stalled {
	s := &Stalled{direction: d, links: links, caught: make(chan struct{}), ended: make(chan struct{})}
	for _, l := range links {
		l.mu.Lock()
		l.stalls = append(l.stalls, s)
		l.mu.Unlock()
	}
	return s
}

// Caught is closed once a connection is stalled.
func (s *Stalled) Caught() <-chan struct{} { return s.caught }

// Pass delivers what was held back, even if its sender has closed the connection.
func (s *Stalled) Pass() {
	s.end.Do(func() {
		for _, l := range s.links {
			l.mu.Lock()
			l.stalls = slices.DeleteFunc(l.stalls, func(other *Stalled) bool { return other == s })
			l.mu.Unlock()
		}
		close(s.ended)
	})
}

// HangUp closes the stalled connection for the client at once, as a proxy may. A request that is held back
// still reaches the server after [Stalled.Pass].
func (s *Stalled) HangUp() {
	if c := s.conn.Load(); c != nil {
		c.push(ToClient, packet{})
		c.Mute()
	}
}

// Reset ends the stalled connection with a TCP RST. What was held back is lost.
func (s *Stalled) Reset() {
	if c := s.conn.Load(); c != nil {
		c.abort()
	}
	s.Pass()
}

// stall returns the channel that the next bytes of c in direction d have to wait for, or nil.
func (c *Conn) stall(d Direction) <-chan struct{} {
	c.link.mu.Lock()
	defer c.link.mu.Unlock()
	for _, s := range c.link.stalls {
		if s.direction == d && s.conn.CompareAndSwap(nil, c) {
			close(s.caught)
			return s.ended
		}
	}
	return nil
}
