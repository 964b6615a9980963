package link

import (
	"bufio"
	"sync"
	"testing"
	"time"
)

// Meter is a link that counts the round trips that follow each other. Concurrent requests count once, on whichever
// connections they travel. It suits protocols in which the client sends nothing but requests, so not HTTP/2.
type Meter struct {
	*Link

	mu    sync.Mutex
	depth int // The last reply of the longest chain so far has answered this many requests, one after the other.
}

// StartMeter opens a Meter for the rest of the test. Requests take the delay, which lets concurrent ones overlap. It must be
// long beside the time that the client and the server need, or the counts are too high.
func StartMeter(t testing.TB, target string, delay time.Duration) *Meter {
	t.Helper()
	m := &Meter{}
	m.Link = StartWith(t, target, m.protocol)
	m.Delay(delay, 0)
	return m
}

// RoundTrips returns how many round trips were completed while f ran.
func (m *Meter) RoundTrips(f func()) int {
	before := m.currentDepth()
	f()
	return m.currentDepth() - before
}

func (m *Meter) currentDepth() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.depth
}

// protocol puts each request one deeper than the deepest one that was answered before it.
func (m *Meter) protocol(c *Conn) Step {
	requested := 0
	return func(d Direction, r *bufio.Reader) error {
		if _, err := r.Peek(1); err != nil {
			return err
		}
		m.mu.Lock()
		if d == ToServer {
			requested = m.depth + 1
		} else {
			m.depth = max(m.depth, requested)
		}
		m.mu.Unlock()
		return c.Forward(d, r)
	}
}
