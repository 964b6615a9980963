package lane

import (
	"cmp"
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/timers"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// This file decides when the dials of a client behind Sentinel end. It works around two faults of go-redis:
//
//   - A dial that runs out of time while another searches for a Sentinel discards the one that was found.
//   - A dial ignores its context while it waits for such a search, or for a Dialer of the program that has no limit.
//     Meanwhile it keeps its slot of the pool.
//
// Source: masterReplicaDialer and sentinelFailover.MasterAddr in https://github.com/redis/go-redis/blob/v9.24.1/sentinel.go

// sentinelHook sees the dials of the client's pools, so those of the program too.
type sentinelHook struct {
	searchLimit time.Duration             // A search for a Sentinel waits for a dial and a login of each.
	searchUntil atomic.Pointer[time.Time] // A search may be under way until then.
	dialing     atomic.Int32              // This many dials of the pools are under way.
}

var sentinelHooks perClient[redis.Client, *sentinelHook]

// sentinelHookOf adds the hook to c, unless c has it.
func sentinelHookOf(c *redis.Client) *sentinelHook {
	o := c.Options()
	h, isNew := sentinelHooks.loadOrStore(c, &sentinelHook{searchLimit: o.DialTimeout + max(o.ReadTimeout, minLookup)})
	if isNew {
		c.AddHook(h)
	}
	return h
}

func (*sentinelHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (*sentinelHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// DialHook abandons a dial that outlasts its context by minLookup. Most end sooner, and so keep their own error.
func (h *sentinelHook) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if own, is := ctx.Value(dialContextKey{}).(dialContext); is { // The hooks of the program may have wrapped it.
			return own.await(func() (net.Conn, error) { return next(ctx, network, addr) })
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		h.dialing.Add(1)
		defer h.dialing.Add(-1)
		return dialUntil(ctx, minLookup, func() (net.Conn, error) {
			patient, done := h.newPatientContext(ctx)
			defer done()
			return next(patient, network, addr)
		})
	}
}

// noteSearch is called when a store begins a search, and when a dial has to wait for one that go-redis has begun.
func (h *sentinelHook) noteSearch() { h.searchUntil.Store(new(time.Now().Add(h.searchLimit))) }

// afterSearch returns t, or the end of the search if that is later.
func (h *sentinelHook) afterSearch(t time.Time) time.Time {
	until := h.searchUntil.Load()
	if until != nil && until.After(t) {
		return *until
	}
	return t
}

// patientContext ends with the context of a dial, unless a search ends later. It must not be patient otherwise, or
// go-redis would ask a silent Sentinel a second time, and block all other dials meanwhile.
type patientContext struct {
	context.Context //nolint:containedctx // This type is a context.

	original context.Context //nolint:containedctx // It has the deadline and the error.
	hook     *sentinelHook
	queued   *time.Timer // It fires unless go-redis consults the context soon, as it does once no search is in the way.
}

func (h *sentinelHook) newPatientContext(original context.Context) (_ patientContext, done func()) {
	ctx, end := context.WithCancel(context.WithoutCancel(original))
	stop := context.AfterFunc(original, func() {
		_ = sleep(ctx, time.Until(h.afterSearch(time.Now()))) // It ends early if the dial does.
		end()
	})
	queued := time.AfterFunc(queuedAfter, h.noteSearch)
	return patientContext{ctx, original, h, queued}, func() {
		queued.Stop()
		stop()
		end()
	}
}

// Deadline implements [context.Context]. With ContextTimeoutEnabled, it is what ends the reads from a frozen Sentinel.
func (c patientContext) Deadline() (time.Time, bool) {
	deadline, has := c.original.Deadline()
	if !has {
		return time.Time{}, false
	}
	return c.hook.afterSearch(deadline), true
}

// Done implements [context.Context].
func (c patientContext) Done() <-chan struct{} {
	c.queued.Stop()
	return c.Context.Done()
}

// Err implements [context.Context].
func (c patientContext) Err() error {
	if c.Context.Err() == nil {
		return nil
	}
	return cmp.Or(c.original.Err(), context.Canceled)
}

// dialUntil waits for dial until overrun has passed since the end of ctx. It closes a connection that comes later.
func dialUntil(ctx context.Context, overrun time.Duration, dial func() (net.Conn, error)) (net.Conn, error) {
	waiting, abandon := context.WithCancel(untraced.Background)
	defer abandon()
	stop := context.AfterFunc(ctx, func() { timers.AfterFunc(overrun, abandon) })
	defer stop()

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
		case <-waiting.Done():
			if r.err == nil {
				_ = r.conn.Close() // It was never used.
			}
		}
	}()
	select {
	case r := <-done:
		return r.conn, r.err
	case <-waiting.Done():
		return nil, silentDialError{ctx.Err()}
	}
}

// silentDialError is the error of an abandoned dial. It is no [net.OpError], after which go-redis would repeat the
// program's command, and take four times as long to report an outage of all Sentinels.
type silentDialError struct{ cause error }

func (e silentDialError) Error() string {
	return "redisstore: a dial got no answer from the Sentinels or their primary: " + e.cause.Error()
}

func (e silentDialError) Unwrap() error { return e.cause }
