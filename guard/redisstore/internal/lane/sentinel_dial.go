package lane

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// This file decides when the dials of a client behind Sentinel end. It works around two faults of go-redis:
//
//   - A dial that runs out of time while another searches for a Sentinel discards the one that was found.
//   - In version 9.22, a TLS handshake ignores its context, and by default has no limit. So dials to a frozen primary
//     would keep all slots of the pool.
//
// Source: masterReplicaDialer and sentinelFailover.MasterAddr in https://github.com/redis/go-redis/blob/v9.22.0/sentinel.go

// sentinelHook sees the dials of the client's pools, so those of the program too.
type sentinelHook struct {
	searchUntil atomic.Pointer[time.Time] // A store may be searching for another Sentinel until then.
}

var sentinelHooks perClient[redis.Client, *sentinelHook]

// sentinelHookOf adds the hook to c, unless c has it.
func sentinelHookOf(c *redis.Client) *sentinelHook {
	h, isNew := sentinelHooks.loadOrStore(c, new(sentinelHook))
	if isNew {
		c.AddHook(h)
	}
	return h
}

func (*sentinelHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (*sentinelHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// DialHook returns when the context of a dial ends, but hides that end from go-redis until a search is over.
func (h *sentinelHook) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if own, is := ctx.Value(dialContextKey{}).(dialContext); is { // The hooks of the program may have wrapped it.
			return own.await(func() (net.Conn, error) { return next(ctx, network, addr) })
		}
		return dialUntil(ctx, func() (net.Conn, error) {
			patient, end := context.WithCancel(context.WithoutCancel(ctx))
			defer end()
			stop := context.AfterFunc(ctx, func() {
				_ = sleep(patient, time.Until(h.afterSearch(time.Now()))) // It ends early if the dial does.
				end()
			})
			defer stop()
			return next(patientContext{patient, h, ctx.Deadline}, network, addr)
		})
	}
}

// expectSearch is called before the client leaves its Sentinel. A search waits for a dial and a login of each Sentinel.
func (h *sentinelHook) expectSearch(o *redis.Options) {
	h.searchUntil.Store(new(time.Now().Add(o.DialTimeout + max(o.ReadTimeout, minLookup))))
}

// afterSearch returns t, or the end of the search if that is later.
func (h *sentinelHook) afterSearch(t time.Time) time.Time {
	until := h.searchUntil.Load()
	if until != nil && until.After(t) {
		return *until
	}
	return t
}

// patientContext has the deadline of a dial, unless a search ends later. With ContextTimeoutEnabled, that deadline is
// what ends the reads from a frozen Sentinel.
type patientContext struct {
	context.Context //nolint:containedctx // This type is a context.

	hook     *sentinelHook
	original func() (deadline time.Time, ok bool)
}

// Deadline implements [context.Context].
func (c patientContext) Deadline() (time.Time, bool) {
	deadline, has := c.original()
	if !has {
		return time.Time{}, false
	}
	return c.hook.afterSearch(deadline), true
}

// dialUntil returns when ctx ends at the latest, and closes a connection that comes later.
func dialUntil(ctx context.Context, dial func() (net.Conn, error)) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	done := make(chan result)
	go func() {
		var r result
		r.err = storekit.Call(Panicked, func() (err error) {
			r.conn, err = dial()
			return err
		})
		select {
		case done <- r:
		case <-ctx.Done():
			if r.err == nil {
				_ = r.conn.Close() // It was never used.
			}
		}
	}()
	select {
	case r := <-done:
		return r.conn, r.err
	case <-ctx.Done():
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: silentDialError{ctx.Err()}}
	}
}

// silentDialError says what a dial has waited for. It keeps the method Timeout of the context's error, which package net looks for.
type silentDialError struct{ cause error }

func (e silentDialError) Error() string {
	return fmt.Sprintf("no answer from the Sentinel or its primary: %v", e.cause)
}
func (e silentDialError) Unwrap() error { return e.cause }
func (e silentDialError) Timeout() bool { return IsTimeout(e.cause) }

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
		time.AfterFunc(limit, func() { end(context.DeadlineExceeded) })
		onStart(end)
		return time.Now().Add(limit)
	})
	return dialContext{Context: ctx, start: start, overrun: max(o.ReadTimeout, 0) + minLookup}
}

// await returns the result of a dial with c, whose error tells a silent Sentinel from a silent primary. A dial that
// outlasts the overrun is hanging in a TLS handshake, and is abandoned.
func (c dialContext) await(dial func() (net.Conn, error)) (net.Conn, error) {
	limit, abandon := context.WithCancel(untraced.Background)
	defer abandon()
	stop := context.AfterFunc(c.Context, func() { time.AfterFunc(c.overrun, abandon) })
	defer stop()
	return dialUntil(limit, dial)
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
