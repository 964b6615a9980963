package lane

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/internal/timers"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// dialContext is for the store's own dials. It lasts for the DialTimeout from when go-redis first consults it. Until then
// the dial may be waiting for another one that replaces the Sentinel, and must not run out of time.
type dialContext struct {
	context.Context //nolint:containedctx // This type is a context.

	start   func() (deadline time.Time)
	overrun time.Duration // A read that begins just before the end takes at most this much longer.
}

type dialContextKey struct{}

// newDialContext returns a context that calls onStart at its first use. onStart gets a function that ends it sooner.
func newDialContext(o *redis.Options, onStart func(end context.CancelCauseFunc)) dialContext {
	ctx, end := context.WithCancelCause(untraced.Background)
	limit := max(o.DialTimeout, 2*minLookup)
	start := sync.OnceValue(func() time.Time {
		timers.AfterFunc(limit, func() { end(context.DeadlineExceeded) })
		onStart(end)
		return time.Now().Add(limit)
	})
	return dialContext{Context: ctx, start: start, overrun: max(o.ReadTimeout, 0) + minLookup}
}

// await returns the result of a dial with c, whose error tells a silent Sentinel from a silent primary. A dial that
// outlasts the overrun is hanging in a TLS handshake, and is abandoned.
func (c dialContext) await(dial func() (net.Conn, error)) (net.Conn, error) {
	return dialUntil(c.Context, c.overrun, dial)
}

// Deadline implements [context.Context].
func (c dialContext) Deadline() (time.Time, bool) { return c.start(), true }

// Done implements [context.Context].
func (c dialContext) Done() <-chan struct{} {
	c.start()
	return c.Context.Done()
}

// Err returns the cause of the end, unlike that of an ordinary context.
func (c dialContext) Err() error { return context.Cause(c.Context) }

// Value implements [context.Context].
func (c dialContext) Value(key any) any {
	if key == (dialContextKey{}) {
		return c
	}
	return c.Context.Value(key)
}
