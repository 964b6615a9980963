package redlock_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// runFast makes the leases of a node end earlier by a part of their TTL, as a clock that runs fast does.
func runFast(n *faults, drift float64) {
	shorten := func(ttl time.Duration) time.Duration { return ttl - time.Duration(drift*float64(ttl)) }
	n.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		short := r
		short.TTL = shorten(r.TTL)
		l, err := n.Store.Acquire(ctx, short)
		l.Request, l.Until = r, guard.Until(l.Since, r.TTL)
		return l, err
	}
	n.renew = func(ctx context.Context, old guard.Lease) (guard.Lease, error) {
		short := old
		short.TTL = shorten(old.TTL)
		l, err := n.Store.Renew(ctx, short)
		l.Request, l.Until = old.Request, guard.Until(l.Since, old.TTL)
		return l, err
	}
}

func TestWorkEndsBeforeItsLeaseIfTheClocksDriftByLessThanOnePercent(t *testing.T) {
	const ttl = 10 * time.Second
	for drift, excludes := range map[float64]bool{0.009: true, 0.011: false} {
		for _, cutOffAfter := range []time.Duration{time.Second, 2*ttl + time.Second} { // The second lease was renewed.
			t.Run(fmt.Sprint(drift, " after ", cutOffAfter), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					defer settle()
					nodes, q := newQuorum(t, 3)
					for _, n := range nodes {
						runFast(n, drift)
					}
					lock, err := guard.Acquire(t.Context(), newGuard(t, q, guard.TTL(ttl)).Name("x"))
					require.NoError(t, err)
					time.Sleep(cutOffAfter)
					for _, n := range nodes {
						n.mode.Store(frozen)
					}

					<-lock.Context().Done()
					for _, n := range nodes {
						assert.Equal(t, !excludes, free(t, n.Store, "x"))
						n.mode.Store(passes)
					}
					assert.ErrorIs(t, lock.Release(), guard.ErrLost)
				})
			})
		}
	}
}
