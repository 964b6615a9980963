package link

import (
	"bufio"
	"bytes"
	"sync/atomic"
	"testing"
	"time"
)

// Late is a link that can delay a single request while other connections work.
type Late struct {
	*Link
	marker             atomic.Pointer[string]
	released, answered chan struct{}
}

// StartLate returns a Late that leads to target until the end of t.
func StartLate(t testing.TB, target string) *Late {
	t.Helper()
	l := &Late{released: make(chan struct{}), answered: make(chan struct{})}
	l.Link = StartWith(t, target, l.protocol)
	return l
}

// Catch holds back the next request that contains marker. It hangs up on that client, as a proxy may, so the
// client sends its copy whatever its time limits are. Catch may be called once.
func (l *Late) Catch(marker string) { l.marker.Store(&marker) }

// Deliver passes the request on, and returns when the server has answered it.
func (l *Late) Deliver(t testing.TB) {
	t.Helper()
	close(l.released)
	select {
	case <-l.answered:
	case <-time.After(time.Minute):
		t.Fatal("link: no request was caught, or the server has not answered it")
	}
}

func (l *Late) protocol(c *Conn) Step {
	var caught atomic.Bool
	return func(d Direction, r *bufio.Reader) error {
		if _, err := r.Peek(1); err != nil {
			return err
		}
		if d == ToClient && caught.Swap(false) {
			close(l.answered)
		}
		arrived, _ := r.Peek(r.Buffered())
		if d == ToClient || !l.catches(arrived) {
			return c.Forward(d, r)
		}
		caught.Store(true)
		c.Hold(d, bytes.Clone(arrived), l.released)
		c.HangUp()
		_, err := r.Discard(len(arrived))
		return err
	}
}

func (l *Late) catches(request []byte) bool {
	marker := l.marker.Load()
	return marker != nil && bytes.Contains(request, []byte(*marker)) && l.marker.CompareAndSwap(marker, nil)
}
