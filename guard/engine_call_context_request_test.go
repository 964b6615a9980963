package guard_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// A layer that logs its context, or a mock that prints its arguments, must not get the call's fields.
func TestAPrintedReleaseContextHidesTheOwner(t *testing.T) {
	f := newFaults()
	f.release = func(ctx context.Context, l guard.Lease) error {
		assert.NotContains(t, fmt.Sprint(ctx), l.Owner)
		return f.Store.Release(ctx, l)
	}
	require.NoError(t, guard.Do(t.Context(), newGuard(t, f).Name("x"), nothing))
}

// It fails only with -race.
func TestPrintingTheReleaseContextIsNoRace(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.release = func(ctx context.Context, l guard.Lease) error {
			_ = fmt.Sprint(ctx)
			time.Sleep(2 * time.Millisecond)
			return f.Store.Release(ctx, l)
		}
		n := newGuard(t, f).Name("x")
		go func() { _ = guard.Do(t.Context(), n, nothing) }()
		time.Sleep(time.Millisecond)
		require.NoError(t, guard.Do(t.Context(), n, nothing))
	})
}

func TestTheContextOfAnAnsweredRequestEndsByItsDeadline(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		var request context.Context
		f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			request = ctx // as for the slower copy of a hedged request
			return f.Store.Acquire(ctx, r)
		}
		_, err := guard.Try(t.Context(), newGuard(t, f).Name("x"), func(context.Context) error {
			child, cancel := context.WithTimeout(request, 5*time.Second)
			defer cancel()
			time.Sleep(time.Hour)
			deadline, _ := request.Deadline()
			assert.Error(t, request.Err(), "%v after its deadline", time.Since(deadline))
			assert.Error(t, child.Err(), "a context with a timeout of 5 s, after an hour")
			return nil
		})
		require.NoError(t, err)
	})
}

func TestARequestWithAWaitLimitKnowsWhyItEnded(t *testing.T) {
	for _, want := range []error{errors.New("the client has left"), guard.ErrClosed} {
		bubble(t, func(t *testing.T) {
			f := newFaults()
			var cause error
			f.acquire = func(ctx context.Context, _ guard.Request) (guard.Lease, error) {
				cause = hang(ctx)
				return guard.Lease{}, cause
			}
			g := newGuard(t, f)
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			go func() { _, _ = guard.Try(ctx, g.Name("x"), nothing) }()
			if synctest.Wait(); !errors.Is(want, guard.ErrClosed) {
				cancel(want)
			}
			require.NoError(t, g.Close(t.Context()))
			assert.ErrorIs(t, cause, want)
		})
	}
}

func TestAWaitAboveTenSecondsIsTheDeadlineOfTheRequest(t *testing.T) {
	f := newFaults()
	f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		_, ok := ctx.Deadline()
		assert.True(t, ok, "the request has no deadline")
		return f.Store.Acquire(ctx, r)
	}
	require.NoError(t, guard.Do(t.Context(), newGuard(t, f, guard.Wait(11*time.Second)).Name("x"), nothing))
}

type slowBegin struct{ recorder }

func (*slowBegin) Begin(ctx context.Context, _ guard.Call) context.Context {
	time.Sleep(2 * time.Second)
	return ctx
}

func TestARequestAfterTheWaitLimitHasAnEndedContext(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, newFaults(), guard.Wait(time.Second), guard.Observe(&slowBegin{}))
		for range 20 { // A timer would race with the request.
			assert.ErrorIs(t, guard.Do(t.Context(), g.Name("x"), nothing), guard.ErrUnavailable)
			if t.Failed() {
				break
			}
		}
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestAContextDerivedFromARequestEndsWithIt(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		f.acquire = func(request context.Context, r guard.Request) (guard.Lease, error) {
			child, stop := context.WithCancel(request)
			defer stop()
			cancel()
			assert.Error(t, child.Err(), "its parent has ended with %v", request.Err())
			return f.Store.Acquire(child, r)
		}
		g := newGuard(t, f)
		_, _ = guard.Try(ctx, g.Name("x"), nothing)
		require.NoError(t, g.Close(t.Context()))
	})
}

// The first release has no timer of its own, but must not get more time than a later one would.
func TestAReleaseWhoseTimeIsUsedUpHasAnEndedContext(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		var errs []error
		f.renew = func(ctx context.Context, _ guard.Lease) (guard.Lease, error) { return guard.Lease{}, hang(ctx) }
		f.release = func(ctx context.Context, l guard.Lease) error {
			errs = append(errs, ctx.Err())
			return f.Store.Release(ctx, l)
		}
		g := newGuard(t, f, guard.Keep(time.Second), guard.ReleaseWithin(100*time.Millisecond))
		for range 3 { // The third call spends its time on the renewal that would keep the name.
			require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
		}
		require.NoError(t, g.Close(t.Context()))
		assert.Equal(t, []error{nil, nil, context.DeadlineExceeded, nil}, errs)
	})
}

// contextWatcher ties a goroutine to the context of a release, as a stream or a transaction does.
type contextWatcher struct{ guard.Store }

func (w contextWatcher) Release(ctx context.Context, l guard.Lease) error {
	go func() { <-ctx.Done() }()
	return w.Store.Release(ctx, l)
}

func TestTheContextOfAReleaseHasEndedAfterClose(t *testing.T) {
	require.NotPanics(t, func() {
		synctest.Test(t, func(t *testing.T) {
			g, err := guard.New(contextWatcher{memstore.New()})
			require.NoError(t, err)
			require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error { return nil }))
			require.NoError(t, g.Close(t.Context()))
		})
	})
}

// A layer may have left something that waits for its end.
func TestTheContextOfAReleaseEnds(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		ended := make(chan struct{})
		var seen context.Context
		f.release = func(ctx context.Context, l guard.Lease) error {
			seen = ctx
			context.AfterFunc(ctx, func() { close(ended) }) // as with any context.WithTimeout
			return f.Store.Release(ctx, l)
		}
		g := newGuard(t, f)
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), nothing))
		select {
		case <-ended:
		case <-time.After(time.Hour):
			t.Errorf("an hour later: Err() = %v, and Done is not closed", seen.Err())
		}
	})
}

type callerKey struct{}

// Clients and layers read a request's deadline, derive contexts from it, and tell a timeout from a cancellation.
func TestTheFirstReleaseHasAnOrdinaryDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var request, derived context.Context
		f := newFaults()
		f.release = func(ctx context.Context, l guard.Lease) error {
			if request != nil {
				return f.Store.Release(ctx, l)
			}
			child, stop := context.WithTimeout(ctx, time.Hour)
			defer stop()
			request, derived = ctx, child
			assert.NoError(t, ctx.Err())
			return hang(child)
		}
		g := newGuard(t, f)
		ctx, cancel := context.WithCancelCause(context.WithValue(t.Context(), callerKey{}, "caller"))
		defer cancel(nil)
		began := time.Now()
		require.NoError(t, guard.Do(ctx, g.Name("x"), func(context.Context) error { cancel(errors.New("the caller has left")); return nil }))
		synctest.Wait()
		for _, ctx := range []context.Context{request, derived} {
			deadline, _ := ctx.Deadline()
			assert.Equal(t, time.Second/2, deadline.Sub(began))
			assert.Equal(t, context.DeadlineExceeded, ctx.Err())
			assert.Equal(t, context.DeadlineExceeded, context.Cause(ctx))
			assert.Equal(t, "caller", ctx.Value(callerKey{}))
		}
		require.NoError(t, g.Close(t.Context()))
	})
}
