// Package clienttest tests a store against faults of its client library: panics, lost answers and
// refused connections. A test wraps the client so that it calls [Faults.At] at each step of a request.
package clienttest

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// These are the steps of a request. A test may add its own.
const (
	Connect = "Connect" // The client is about to open a connection.
	Send    = "Send"    // The client is about to send a request.
	Answer  = "Answer"  // The server has carried out a request, and the client is about to return.
)

// PanicText is the value of every panic.
const PanicText = "a bug in the client"

// patience only bounds a test that fails.
const patience = 20 * time.Second

// Faults decides what happens at each step. The zero value lets everything pass.
type Faults struct {
	plan   atomic.Pointer[func(step string) error]
	panics atomic.Int64
}

// At panics, or returns the error with which the client has to fail, or returns nil.
func (f *Faults) At(step string) error {
	if plan := f.plan.Load(); plan != nil {
		return (*plan)(step)
	}
	return nil
}

// PanicAt makes every request panic at a step, until [Faults.Mend].
func (f *Faults) PanicAt(step string) {
	f.panics.Store(0)
	f.follow(func(at string) error {
		if at == step {
			f.panics.Add(1)
			panic(PanicText)
		}
		return nil
	})
}

// Refuse makes every request fail with err before it is sent, until [Faults.Mend].
func (f *Faults) Refuse(err error) {
	f.follow(func(step string) error {
		if step == Send {
			return err
		}
		return nil
	})
}

// AwaitPanic returns once the client has panicked since the last [Faults.PanicAt].
func (f *Faults) AwaitPanic(t *testing.T) {
	t.Helper()
	require.Eventually(t, func() bool { return f.panics.Load() > 0 }, patience, time.Millisecond, "the client has not panicked")
}

// Mend ends all faults.
func (f *Faults) Mend() { f.plan.Store(nil) }

func (f *Faults) follow(plan func(step string) error) { f.plan.Store(&plan) }

// Store is what all stores of this repository are.
type Store interface {
	guard.Store
	guard.Inspector
	guard.Saver
	guard.JobLister
	guard.Checker
}

// Pair is two stores on one server. Its tests use only the name "x", and leave it free.
type Pair struct {
	Faulty  Store   // Its client calls Faults.At.
	Faults  *Faults // of that client
	Healthy Store
}

// Request returns a request of a new owner for the name "x". Its TTL outlasts any test.
func Request() guard.Request {
	return guard.Request{Name: "x", Owner: rand.Text()[:22], TTL: time.Minute}
}

// NeverSent reports whether err says that there is nothing to release.
func NeverSent(err error) bool {
	var r interface{ Refused() bool }
	return errors.As(err, &r) && r.Refused()
}

// PanicsCostAnError checks that each method returns an error while the client panics at a step, and
// that the store works afterwards.
func (p Pair) PanicsCostAnError(t *testing.T, step string) {
	t.Helper()
	s, ctx := p.Faulty, t.Context()
	all := func(string, guard.Saved) bool { return true }
	for method, call := range map[string]func(guard.Lease) error{
		"Renew":   func(l guard.Lease) error { _, err := s.Renew(ctx, l); return err },
		"Release": func(l guard.Lease) error { return s.Release(ctx, l) },
		"Save": func(l guard.Lease) error {
			_, err := s.Save(ctx, l, guard.Saved{Value: "1", Version: guard.Version{Token: l.Token, Count: 1}, Keep: time.Second})
			return err
		},
		"Load":      func(l guard.Lease) error { _, err := s.Load(ctx, l); return err },
		"ListSaved": func(guard.Lease) error { return s.ListSaved(ctx, all) },
		"ListJobs":  func(guard.Lease) error { return s.ListJobs(ctx, all) },
		"Inspect":   func(l guard.Lease) error { _, _, err := s.Inspect(ctx, l.Name); return err },
		"List":      func(guard.Lease) error { return s.List(ctx, func(guard.State) bool { return true }) },
		"Break":     func(l guard.Lease) error { return s.Break(ctx, l.Name, l.Token) },
		"Check":     func(guard.Lease) error { return s.Check(ctx) },
		"Diagnose":  func(guard.Lease) error { return s.Diagnose(ctx).Err() },
	} {
		l := p.acquire(t, s)
		p.Faults.PanicAt(step)
		var err error
		require.NotPanics(t, func() { err = call(l) }, method)
		p.Faults.Mend()
		require.ErrorIs(t, err, guard.ErrUnavailable, method)
		require.ErrorContains(t, err, PanicText, method)
		if err := s.Release(ctx, l); !errors.Is(err, guard.ErrLost) { // The request may have ended the lease.
			require.NoError(t, err, method)
		}
	}
	p.AcquirePanics(t, step, 1)
}

// AcquirePanics checks that Acquire fails with an unknown outcome while the client panics at a step, and
// that the store works after that many of them. A panic must not use up a connection or a slot.
func (p Pair) AcquirePanics(t *testing.T, step string, times int) {
	t.Helper()
	p.Faults.PanicAt(step)
	requests := make([]guard.Request, times)
	for i := range requests {
		requests[i] = Request()
		var err error
		require.NotPanics(t, func() { _, err = p.Faulty.Acquire(t.Context(), requests[i]) })
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, PanicText)
		require.False(t, NeverSent(err), "the outcome of a panic is unknown")
	}
	p.Faults.Mend()
	for _, r := range requests {
		require.NoError(t, p.Faulty.Release(t.Context(), guard.Lease{Request: r}))
	}
	require.NoError(t, p.Faulty.Release(t.Context(), p.acquire(t, p.Faulty)))
}

// WaiterOutlivesPanic checks that a waiter gets its turn although the client has panicked at a step,
// on a goroutine that the store runs for its waiters. If early is set, that is so from the start.
func (p Pair) WaiterOutlivesPanic(t *testing.T, step string, early bool) {
	t.Helper()
	holder, r := p.acquire(t, p.Healthy), Request()
	r.Queue = true
	if early {
		p.Faults.PanicAt(step)
	}
	_, err := p.Faulty.Acquire(t.Context(), r)
	held, ok := errors.AsType[*guard.HeldError](err)
	require.True(t, ok, "%v", err)
	if !early {
		p.Faults.PanicAt(step)
	}
	p.Faults.AwaitPanic(t)
	p.Faults.Mend()
	require.NoError(t, p.Healthy.Release(t.Context(), holder))
	select {
	case <-held.Wake:
	case <-time.After(patience):
		require.Fail(t, "the waiter was not woken")
	}
	l, err := p.Faulty.Acquire(t.Context(), r)
	require.NoError(t, err)
	require.NoError(t, p.Faulty.Release(t.Context(), l))
}

// GrantBeforePanicIsReleased checks that a Guard releases a lease which the server granted just before
// the client panicked.
func (p Pair) GrantBeforePanicIsReleased(t *testing.T) {
	t.Helper()
	var panicked atomic.Bool
	p.failedTryIsUndone(t, func(step string) error {
		if step == Answer && p.taken(t) { // A single panic could hit a request of the store's background work instead.
			panicked.Store(true)
			panic(PanicText)
		}
		return nil
	})
	assert.True(t, panicked.Load())
}

// GrantWithLostAnswerIsReleased checks that a Guard releases a lease whose answer was lost, although
// the server has refused every later connection. The last copy of the request was never sent then.
func (p Pair) GrantWithLostAnswerIsReleased(t *testing.T) {
	t.Helper()
	p.GrantBeforeRefusalIsReleased(t, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED})
}

// GrantBeforeRefusalIsReleased is the same with another error for the later requests, such as that of a
// changed password.
func (p Pair) GrantBeforeRefusalIsReleased(t *testing.T, refusal error) {
	t.Helper()
	var down atomic.Bool
	p.failedTryIsUndone(t, func(step string) error {
		switch {
		case down.Load() && (step == Connect || step == Send):
			return refusal
		case step == Answer && p.taken(t):
			down.Store(true)
			return io.ErrUnexpectedEOF
		}
		return nil
	})
	assert.True(t, down.Load())
}

// GrantAfterCancelIsNotNeverSent checks the error of an Acquire whose caller leaves between the grant and
// its answer. It is for stores that send on a goroutine of their own.
func (p Pair) GrantAfterCancelIsNotNeverSent(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	returned, r := make(chan struct{}), Request()
	p.Faults.follow(func(step string) error {
		if step == Answer && p.taken(t) {
			cancel()
			<-returned
		}
		return nil
	})
	_, err := p.Faulty.Acquire(ctx, r)
	p.Faults.Mend()
	close(returned)
	require.ErrorIs(t, err, context.Canceled)
	assert.False(t, NeverSent(err))
	require.NoError(t, p.Faulty.Release(t.Context(), guard.Lease{Request: r}))
}

func (p Pair) failedTryIsUndone(t *testing.T, plan func(step string) error) {
	t.Helper()
	require.NoError(t, p.Faulty.Release(t.Context(), p.acquire(t, p.Faulty))) // A store repeats requests on a connection that was idle.
	g, err := guard.New(p.Faulty, guard.TTL(time.Minute))
	require.NoError(t, err)
	p.Faults.follow(plan)
	_, err = guard.Try(t.Context(), g.Name("x"), func(context.Context) error { return nil })
	require.ErrorIs(t, err, guard.ErrUnavailable)
	p.Faults.Mend()
	require.NoError(t, g.Close(t.Context()))
	assert.False(t, p.taken(t), "the lease was left behind")
}

func (p Pair) acquire(t *testing.T, s guard.Store) guard.Lease {
	t.Helper()
	l, err := s.Acquire(t.Context(), Request())
	require.NoError(t, err)
	return l
}

func (p Pair) taken(t *testing.T) bool {
	holders, _, err := p.Healthy.Inspect(context.WithoutCancel(t.Context()), "x")
	return assert.NoError(t, err) && len(holders) > 0
}

// ClosedAddress returns the address of a listener that has just been closed.
func ClosedAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return l.Addr().String()
}

// NothingToRelease checks that a store whose server refuses connections says that its request was never
// sent, so that Close does not wait for the server after a failed Try.
func NothingToRelease(t *testing.T, s guard.Store) {
	t.Helper()
	g, err := guard.New(s)
	require.NoError(t, err)
	_, err = guard.Try(t.Context(), g.Name("x"), func(context.Context) error { return nil })
	require.ErrorIs(t, err, guard.ErrUnavailable)
	assert.NoError(t, g.Close(t.Context()))

	_, err = s.Acquire(t.Context(), Request())
	require.ErrorIs(t, err, guard.ErrUnavailable)
	assert.True(t, NeverSent(err), "%v", err)
}
