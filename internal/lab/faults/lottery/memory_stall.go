package lottery

import (
	"slices"
	"sync"

	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// stalledRequest is a stalled connection in memory, where each request has its own.
type stalledRequest struct {
	wire                  *wire
	direction             link.Direction
	caught, closed, ended chan struct{}

	end   sync.Once
	reset bool // It is set before ended is closed.
}

func (m *memory) stallNext(to int, d link.Direction) stalled {
	w := m.wires[to]
	s := &stalledRequest{wire: w, direction: d, caught: make(chan struct{}), closed: make(chan struct{}), ended: make(chan struct{})}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stalls = append(w.stalls, s)
	return s
}

func (s *stalledRequest) Caught() <-chan struct{} { return s.caught }
func (s *stalledRequest) HangUp()                 { close(s.closed) }
func (s *stalledRequest) Pass()                   { s.finish(false) }
func (s *stalledRequest) Reset()                  { s.finish(true) }

func (s *stalledRequest) finish(reset bool) {
	s.end.Do(func() {
		s.wire.mu.Lock()
		defer s.wire.mu.Unlock()
		s.wire.stalls = slices.DeleteFunc(s.wire.stalls, func(other *stalledRequest) bool { return other == s })
		s.reset = reset
		close(s.ended)
	})
}

// catch returns the stall that the next request meets, or nil.
func (w *wire) catch() *stalledRequest {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.stalls) == 0 {
		return nil
	}
	s := w.stalls[0]
	w.stalls = w.stalls[1:]
	close(s.caught)
	return s
}
