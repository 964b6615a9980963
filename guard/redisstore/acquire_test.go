package redisstore_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestAHeldNameIsHeldWithoutMemory(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client(t)
	a, b := newGuard(t, rdb), newGuard(t, rdb)
	require.NoError(t, guard.Do(t.Context(), a.Name("x"), func(context.Context) error {
		require.NoError(t, rdb.ConfigSet(t.Context(), "maxmemory", "1").Err())
		ran, err := guard.Try(t.Context(), b.Name("x"), nothing)
		assert.False(t, ran)
		assert.NoError(t, err, "another holds the lock, and the server knows it")
		return nil
	}))
}

// Whatever happened to a lease, one that was lost must not spoil the next one of
// the same name.
func TestALostLeaseDoesNotSpoilTheNext(t *testing.T) {
	t.Parallel()
	s := redistest.Shared(t)
	direct := s.Client(t)
	p := redistest.NewProxy(t, s.Addr())
	g := newGuard(t, p.Client(t), guard.TTL(1500*time.Millisecond))
	name := g.Name(redistest.Unique(t))
	err := guard.Do(t.Context(), name, func(ctx context.Context) error {
		p.Refuse()
		p.Reset()
		<-ctx.Done()
		return nil
	})
	require.ErrorIs(t, err, guard.ErrLost)
	p.Pass()
	require.NoError(t, guard.Do(t.Context(), name, func(ctx context.Context) error {
		rises, last := 0, time.Duration(0)
		for ; rises < 2 && ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
			now := pttl(t, direct, leaseKey(name.String()))
			if now > last && last > 0 {
				rises++
			}
			last = now
		}
		return ctx.Err()
	}), "it is renewed as long as the work runs")
}

func TestEveryAcquisitionHasItsOwnOwner(t *testing.T) {
	t.Parallel()
	s := redistest.Shared(t)
	seen := map[string]bool{}
	spy := guard.Stack(newStore(t, s.Client(t)), func(next guard.Store) guard.Store { return owners{next, seen} })
	g, err := guard.New(spy, guard.Label("same"))
	require.NoError(t, err)
	name := g.Name(redistest.Unique(t))
	for range 1000 {
		require.NoError(t, guard.Do(t.Context(), name, nothing))
	}
	assert.Len(t, seen, 1000)
}

type owners struct {
	guard.Store
	seen map[string]bool
}

func (o owners) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	o.seen[r.Owner] = true
	return o.Store.Acquire(ctx, r)
}

func TestANestedCallIsRefusedBeforeAnyCommand(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t, redistest.Unhurried)
	store := newStore(t, rdb)
	g, err := guard.New(store)
	require.NoError(t, err)
	second, err := guard.New(store)
	require.NoError(t, err)
	type key struct{}
	require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(ctx context.Context) error {
		left := pttl(t, rdb, leaseKey("x"))
		s.ResetStats()
		child, cancel := context.WithTimeout(context.WithValue(ctx, key{}, 1), time.Minute)
		defer cancel()
		for _, inner := range []context.Context{ctx, child, context.WithoutCancel(ctx)} {
			for _, g := range []*guard.Guard{g, second} {
				require.ErrorIs(t, guard.Do(inner, g.Name("x"), unreached(t)), guard.ErrNested)
				_, err := guard.Try(inner, g.Name("x"), unreached(t))
				require.ErrorIs(t, err, guard.ErrNested)
			}
		}
		result := make(chan error)
		go func() { result <- guard.Do(ctx, g.Name("x"), unreached(t)) }()
		require.ErrorIs(t, <-result, guard.ErrNested)
		assert.Zero(t, s.CommandStats()["evalsha"]+s.CommandStats()["eval"])
		// A context that does not know of it waits like anybody else.
		short, cancel := context.WithTimeout(context.Background(), 150*time.Millisecond)
		defer cancel()
		err := guard.Do(short, g.Name("x"), unreached(t))
		require.ErrorIs(t, err, guard.ErrHeld)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NoError(t, guard.Do(ctx, g.Name("y"), nothing), "another name is fine")
		assert.LessOrEqual(t, pttl(t, rdb, leaseKey("x")), left)
		return ctx.Err()
	}))
	nothingLeft(t, s, "")
}

// Two flows take a, b and b, a: each ends by its own context at the latest.
func TestADeadlockEndsWithTheContexts(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	var both, work sync.WaitGroup
	both.Add(2)
	for _, order := range [][2]string{{"a", "b"}, {"b", "a"}} {
		g := newGuard(t, rdb)
		work.Go(func() {
			err := guard.Do(t.Context(), g.Name(order[0]), func(ctx context.Context) error {
				both.Done()
				both.Wait()
				ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
				defer cancel()
				return guard.Do(ctx, g.Name(order[1]), nothing)
			})
			if err != nil { // one may get through once the other has given up
				assert.ErrorIs(t, err, context.DeadlineExceeded)
			}
		})
	}
	work.Wait()
	eventually(t, "released, and nobody waits", func() bool {
		return rdb.Exists(t.Context(), leaseKey("a"), leaseKey("b"), leaseKey("a")+":w", leaseKey("b")+":w").Val() == 0
	})
	nothingLeft(t, s, "")
}
