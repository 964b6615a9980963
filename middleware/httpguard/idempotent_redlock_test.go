package httpguard_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// node is a server of a Redlock behind a link with the given round trip.
type node struct {
	*memstore.Store
	trip time.Duration
}

const (
	refusing time.Duration = -1
	silent                 = time.Hour
)

func roundTrip[In, Out any](ctx context.Context, n node, request func(context.Context, In) (Out, error), in In) (zero Out, err error) {
	if n.trip == refusing {
		return zero, errNetwork
	}
	// Goroutines of one bubble that read from expired timers at once crash the race detector: https://go.dev/issue/78156.
	if n.trip == 0 {
		return request(ctx, in)
	}
	select {
	case <-time.After(n.trip):
		return request(ctx, in)
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
}

func (n node) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	return roundTrip(ctx, n, n.Store.Acquire, r)
}

func (n node) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	return roundTrip(ctx, n, n.Store.Renew, l)
}

func (n node) Release(ctx context.Context, l guard.Lease) error {
	_, err := roundTrip(ctx, n, func(ctx context.Context, l guard.Lease) (bool, error) { return true, n.Store.Release(ctx, l) }, l)
	return err
}

func (n node) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	return roundTrip(ctx, n, n.Store.Load, l)
}

func (n node) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	return roundTrip(ctx, n, func(ctx context.Context, v guard.Saved) (guard.Version, error) { return n.Store.Save(ctx, l, v) }, v)
}

// onRedlock returns an idempotent route on nodes with these round trips.
func (s *service) onRedlock(trips ...time.Duration) http.Handler {
	nodes := make([]guard.Store, len(trips))
	for i, trip := range trips {
		nodes[i] = node{memstore.New(), trip}
	}
	store, err := redlock.New(nodes)
	require.NoError(s.t, err)
	locks, err := guard.New(store)
	require.NoError(s.t, err)
	return httpguard.Idempotent(locks, httpguard.Header("User"), time.Hour)(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.runs.Add(1)
		ok(w, r)
	}))
}

func TestIdempotentWorksOnARedlockWithOneNodeDownAndAnotherFarAway(t *testing.T) {
	const keys, ms = 5, time.Millisecond
	for outage, down := range map[string]time.Duration{"refusing": refusing, "silent": silent} {
		// Nodes at different distances need a second round trip to agree on the token.
		for _, trips := range [][2]time.Duration{{0, 100 * ms}, {0, 350 * ms}, {0, 490 * ms}, {600 * ms, 600 * ms}, {800 * ms, 800 * ms}} {
			t.Run(fmt.Sprint(outage, trips), func(t *testing.T) {
				withService(t, keys, func(t *testing.T, s *service) {
					h := s.onRedlock(trips[0], trips[1], down)
					for i := range 2 * keys {
						answers(t, h, paymentWith("Idempotency-Key", fmt.Sprint(i/2)), http.StatusOK)
					}
				})
			})
		}
	}
}

func TestIdempotentGivesUpOnARedlockWithoutAMajorityAfterTwoSeconds(t *testing.T) {
	for _, down := range []time.Duration{refusing, silent} {
		withService(t, 0, func(t *testing.T, s *service) {
			began := time.Now()
			answers(t, s.onRedlock(0, down, down), payment(), http.StatusServiceUnavailable)
			assert.Equal(t, 2*time.Second, time.Since(began))
		})
	}
}
