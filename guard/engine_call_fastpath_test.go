package guard_test

import (
	"context"
	"errors"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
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
