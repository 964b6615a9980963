package guard_test

import (
	"context"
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
