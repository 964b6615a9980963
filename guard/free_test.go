package guard_test

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

// idleStore grants every request, and neither reads the clock nor allocates.
type idleStore struct{ since, until time.Time }

func newIdleStore() *idleStore { return &idleStore{time.Now(), time.Now().Add(time.Hour)} }

func (s *idleStore) Acquire(_ context.Context, r guard.Request) (guard.Lease, error) {
	return guard.Lease{Request: r, Token: 1, Since: s.since, Until: s.until}, nil
}
func (*idleStore) Renew(_ context.Context, l guard.Lease) (guard.Lease, error) { return l, nil }
func (*idleStore) Release(context.Context, guard.Lease) error                  { return nil }

// BenchmarkFreeLock measures the engine alone.
func BenchmarkFreeLock(b *testing.B) {
	g, err := guard.New(newIdleStore())
	require.NoError(b, err)
	name := g.Name("x")
	b.ReportAllocs()
	for b.Loop() {
		if err := guard.Do(context.Background(), name, func(context.Context) error { return nil }); err != nil {
			b.Fatal(err)
		}
	}
}

func TestAFreeLockAllocatesAtMostFiveTimes(t *testing.T) {
	g, err := guard.New(newIdleStore())
	require.NoError(t, err)
	name, least := g.Name("x"), math.Inf(1)
	for range 20 { // Other tests may have left goroutines that allocate.
		least = min(least, testing.AllocsPerRun(10, func() { err = errors.Join(err, guard.Do(context.Background(), name, nothing)) }))
	}
	require.NoError(t, err)
	assert.LessOrEqual(t, least, 5.0)
}

type callerKey struct{}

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

// stepping is a store that calls step during each request.
type stepping struct {
	guard.Store
	step func(string)
}

func (s stepping) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	s.step("asking")
	return s.Store.Acquire(ctx, r)
}

func (s stepping) Release(ctx context.Context, l guard.Lease) error {
	s.step("releasing")
	return s.Store.Release(ctx, l)
}

func TestANameGetsAQueueOnlyWhenASecondCallerComes(t *testing.T) {
	for _, arrival := range []string{"never", "asking", "working", "releasing"} {
		synctest.Test(t, func(t *testing.T) {
			var g *guard.Guard
			var second sync.WaitGroup
			var order []string
			arrived := false
			step := func(now string) {
				if arrived {
					return
				}
				assert.Zero(t, guard.Queues(g), "%s, %s", arrival, now)
				if now == arrival {
					arrived = true
					second.Go(func() {
						assert.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error { order = append(order, "second"); return nil }))
					})
					synctest.Wait()
					assert.Equal(t, 1, guard.Queues(g), arrival)
				}
			}
			g, err := guard.New(stepping{memstore.New(), step})
			require.NoError(t, err)
			began := time.Now()
			require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error {
				step("working")
				order = append(order, "first")
				return nil
			}))
			second.Wait()
			if arrival != "never" {
				assert.Equal(t, []string{"first", "second"}, order, arrival)
			}
			assert.Zero(t, time.Since(began), arrival)
			assert.Zero(t, guard.Queues(g), arrival)
			require.NoError(t, g.Close(t.Context()))
		})
	}
}

func TestGoroutinesOfOneWorkShareItsGrant(t *testing.T) {
	g, err := guard.New(memstore.New())
	require.NoError(t, err)
	lock, err := guard.Acquire(t.Context(), g.Name("x"))
	require.NoError(t, err)
	var readers sync.WaitGroup
	for range 8 {
		readers.Go(func() { assert.Equal(t, lock.Token(), fence.From(lock.Context())) })
	}
	readers.Wait()
	ctx := lock.Context()
	assert.Zero(t, testing.AllocsPerRun(100, func() { fence.From(ctx) }), "the grant is built once")
	require.NoError(t, lock.Release())
}
