package guard

import "context"

// tracked stands for work without a lock in errors. It is no name, since names have no braces.
const tracked = "{tracked work}"

// Track makes work that holds no lock, or not all the time, count as running work of g until done is
// called. [Guard.Shutdown] then waits for it, lets it take locks with the returned context and
// cancels that context in the end, and [Cause] knows of the calls inside it. Track returns
// [ErrClosed] where [Do] would.
func (g *Guard) Track(ctx context.Context) (_ context.Context, done func(), _ error) {
	if err := g.Err(); err != nil {
		return nil, nil, err
	}
	c := &call{guard: g, name: tracked, ctx: ctx, outer: enclosing(ctx), plan: plainLock}
	if !c.track() {
		c.outer.noteInner(unnamed, ErrClosed)
		return nil, nil, ErrClosed
	}
	return (*work)(c), func() {
		if err := c.innerCause(); err != nil {
			c.outer.noteInner(unnamed, err)
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		if !c.done {
			c.done = true
			c.cancel(nil)
			delete(g.working, c)
			g.leaveLocked()
		}
	}, nil
}

func (c *call) track() (accepted bool) {
	g := c.guard
	g.mu.Lock()
	defer g.mu.Unlock()
	if c.barred() {
		return false
	}
	c.work, c.cancel = context.WithCancelCause(c.ctx)
	g.working[c] = struct{}{}
	g.busy++
	return true
}
