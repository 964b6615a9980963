package guard

import (
	"context"
	"sync"
)

// enclosing returns the innermost call whose work ctx belongs to, or nil.
func enclosing(ctx context.Context) *call {
	c, _ := ctx.Value(callKey{}).(*call)
	return c
}

// nest is what a call shares with the calls inside its work, which may be of other Guards. It is
// made at the first need. No other mutex is taken while mu is held.
type nest struct {
	lost context.Context // It ends when the call's lease is lost, even if the work was cancelled before.
	lose context.CancelCauseFunc

	mu       sync.Mutex
	cutShort map[innerKey]error
}

// innerKey identifies the calls that make up for each other. No call makes up for the zero key.
type innerKey struct {
	store      any
	verb, name string // The verb keeps a successful read from clearing a failed write or lock.
}

func (g *core) keyOf(verb, name string) innerKey { return innerKey{g.identity, verb, name} }

// maxInner bounds the keys that a call remembers, since a leader may work for months.
const maxInner = 1024

func (c *call) ensureNest() *nest {
	if c.nest.Load() == nil {
		n := &nest{cutShort: map[innerKey]error{}}
		n.lost, n.lose = context.WithCancelCause(context.Background())
		c.nest.CompareAndSwap(nil, n)
	}
	return c.nest.Load()
}

// noteInner stores how a call inside c's work has ended. c may be nil.
func (c *call) noteInner(key innerKey, err error) {
	if c == nil || !cutShort(err) && (err != nil || c.nest.Load() == nil) {
		return
	}
	n := c.ensureNest()
	n.mu.Lock()
	defer n.mu.Unlock()
	switch _, known := n.cutShort[key]; {
	case err == nil:
		delete(n.cutShort, key)
	case known || len(n.cutShort) < maxInner:
		n.cutShort[key] = err
	default:
		n.cutShort[innerKey{}] = err
	}
}

// innerCause returns one of the errors that noteInner has stored, always the same. c may be nil.
func (c *call) innerCause() (cause error) {
	if c == nil || c.nest.Load() == nil {
		return nil
	}
	n := c.nest.Load()
	n.mu.Lock()
	defer n.mu.Unlock()
	first := ""
	for key, err := range n.cutShort {
		if at := key.name + key.verb; cause == nil || at < first {
			first, cause = at, err
		}
	}
	return cause
}

// noteEnd passes the end of c on to the work around it, even if err hides what cut it short.
func (c *call) noteEnd(err error) {
	if c.outer == nil {
		return
	}
	if err != nil && !cutShort(err) {
		if err = c.innerCause(); err == nil {
			return
		}
	}
	c.outer.noteInner(c.guard.keyOf("", c.name), err)
}
