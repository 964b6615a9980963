package guard_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// linkTrip is the usual round trip of a farStore.
const linkTrip = 2 * time.Millisecond

// farStore returns a link to store on which each request and each answer takes the time that oneWay returns.
func farStore(store guard.Store, oneWay func() time.Duration) *faults {
	return &faults{
		Store: store,
		acquire: func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			time.Sleep(oneWay())
			defer time.Sleep(oneWay())
			return store.Acquire(ctx, r)
		},
		release: func(ctx context.Context, l guard.Lease) error {
			time.Sleep(oneWay())
			defer time.Sleep(oneWay())
			return store.Release(ctx, l)
		},
	}
}

func halfLinkTrip() time.Duration { return linkTrip / 2 }

// firstRequestFor lets fault handle the first request for name. It gets a function that sends the request.
func firstRequestFor(f *faults, name string, fault func(ctx context.Context, send func() (guard.Lease, error)) (guard.Lease, error)) {
	var met atomic.Bool
	send := f.acquire
	f.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		if r.Name == name && met.CompareAndSwap(false, true) {
			return fault(ctx, func() (guard.Lease, error) { return send(ctx, r) })
		}
		return send(ctx, r)
	}
}

// orderedNames returns the names from "10000" on, in the order in which All takes them.
func orderedNames(g *guard.Guard, n int) []guard.Name {
	names := make([]guard.Name, n)
	for i := range names {
		names[i] = g.Name(strconv.Itoa(10_000 + i))
	}
	return names
}

// takenNames returns the names that are taken at the store, in order.
func takenNames(t *testing.T, store *memstore.Store) (names []string) {
	t.Helper()
	require.NoError(t, store.List(t.Context(), func(s guard.State) bool {
		names = append(names, s.Name)
		return true
	}))
	slices.Sort(names)
	return names
}

// pooledStore returns a link to store with that many connections, on which a request takes the time that trip returns.
func pooledStore(store guard.Store, connections int, trip func() time.Duration) *faults {
	busy := make(chan struct{}, connections)
	return behind(store, func(ctx context.Context) error {
		select {
		case busy <- struct{}{}:
			time.Sleep(trip())
			<-busy
			return nil
		case <-ctx.Done():
			return refusedError{ctx.Err()}
		}
	})
}

// slowTrip is the round trip of a pooledStore.
const slowTrip = 10 * time.Millisecond

// sharedDraws returns a function that draws a number below n, and may be called concurrently.
func sharedDraws(seed uint64) func(n int) int {
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(seed, 0))
	return func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return random.IntN(n)
	}
}

func lossyStore(store guard.Store, draw func(int) int) *faults {
	link := farStore(store, func() time.Duration { return linkTrip*2/5 + time.Duration(draw(int(linkTrip/5))) })
	send := link.acquire
	link.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		lease, err := send(ctx, r)
		switch draw(100) {
		case 0:
			return guard.Lease{}, broken()
		case 1:
			return guard.Lease{}, hang(ctx)
		}
		return lease, err
	}
	return link
}
