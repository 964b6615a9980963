package guard_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

// One timer serves all requests, whose limits come in any order. A silent acquisition is repeated after 10 s.
func TestEachSilentRequestEndsAtItsOwnLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, random := memstore.New(), rand.New(rand.NewPCG(1, 2))
		f := &faults{Store: store}
		var silent sync.Map // It has the names whose next request of a verb gets no answer.
		f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			if _, is := silent.LoadAndDelete("acquire " + r.Name); is {
				return guard.Lease{}, hang(ctx)
			}
			return store.Acquire(ctx, r)
		}
		f.release = func(ctx context.Context, l guard.Lease) error {
			if _, is := silent.LoadAndDelete("release " + l.Name); is {
				return hang(ctx)
			}
			return store.Release(ctx, l)
		}
		g := newGuard(t, f, guard.Backoff(retry.Constant(time.Millisecond)))
		var calls sync.WaitGroup
		for i := range 200 {
			delay, limit := time.Duration(random.Int64N(int64(12*time.Second))), time.Millisecond+time.Duration(random.Int64N(int64(time.Second/3)))
			verb, want := "release", limit
			if i%2 == 0 {
				verb, want = "acquire", 10*time.Second+2*time.Millisecond
			}
			silent.Store(verb+" "+strconv.Itoa(i), nil)
			calls.Go(func() {
				time.Sleep(delay)
				began := time.Now()
				assert.NoError(t, guard.Do(t.Context(), g.With(guard.ReleaseWithin(limit)).Name(strconv.Itoa(i)), nothing))
				assert.Equal(t, want, time.Since(began), verb)
			})
		}
		calls.Wait()
		require.NoError(t, g.Close(t.Context()))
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

// The answer comes in the moment in which the Guard gives up on it.
func TestAnAnswerInTheLastMomentIsAGrant(t *testing.T) {
	bad := 0
	for range 200 {
		bubble(t, func(t *testing.T) {
			f := newFaults()
			f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
				time.Sleep(10 * time.Second)
				return f.Store.Acquire(context.WithoutCancel(ctx), r)
			}
			g := newGuard(t, f, guard.TTL(time.Minute))
			err := guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
				select {
				case <-ctx.Done():
					return context.Cause(ctx)
				case <-time.After(time.Second):
					return nil
				}
			})
			if err != nil {
				if bad++; bad == 1 {
					t.Log(err)
				}
			}
			require.NoError(t, g.Close(t.Context()))
		})
	}
	if bad > 0 {
		t.Errorf("%d of 200 works were cancelled though their leases stood", bad)
	}
}
