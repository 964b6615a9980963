package guard_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

func TestAStalledStoreGetsABoundedNumberOfRenewals(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f, thawed := newFaults(), make(chan struct{})
		f.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			<-thawed
			return f.Store.Renew(ctx, l)
		}
		h := newHoldings(t, f)
		for range 6000 {
			require.NoError(t, h.add("x"))
		}
		time.Sleep(8 * time.Second)
		assert.Less(t, f.renews.Load(), int32(5000))
		close(thawed)
		time.Sleep(3 * time.Second)
		assert.Zero(t, h.lost("x"))
	})
}

// The stuck renewals alone fill the window, and they are due before the healthy ones.
func TestRenewalsThatHangDoNotHoldUpOthers(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) {
			if strings.HasPrefix(l.Name, "stuck") {
				return l, hang(ctx)
			}
			return f.Store.Renew(ctx, l)
		}
		h := newHoldings(t, f)
		for range 5000 {
			require.NoError(t, h.add("stuck"))
		}
		time.Sleep(4 * time.Second)
		h.guard = h.guard.With(guard.TTL(3 * time.Second))
		for range 1000 {
			require.NoError(t, h.add("healthy"))
		}
		time.Sleep(5 * time.Second)
		_, err := guard.Try(t.Context(), h.guard.Name("new"), nothing)
		assert.NoError(t, err)
		time.Sleep(time.Second)
		assert.Zero(t, h.lost("healthy"))
		assert.Equal(t, 5000, h.lost("stuck"))
	})
}

func TestALeaseEndsOnTimeWhileItsRenewalIsQueued(t *testing.T) {
	bubble(t, func(t *testing.T) {
		f := newFaults()
		f.renew = func(ctx context.Context, l guard.Lease) (guard.Lease, error) { return l, hang(ctx) }
		h := newHoldings(t, f)
		var works []context.Context
		for i := range 5000 {
			require.NoError(t, h.add("x"))
			works = append(works, h.locks[i].Context())
		}
		end := h.locks[0].Until()
		for _, work := range works {
			<-work.Done()
			require.Zero(t, time.Until(end))
		}
	})
}
