package guard

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
)

// granting is a store that grants everything, and calls first during the first Acquire.
type granting struct{ first func() }

func (s *granting) Acquire(_ context.Context, r Request) (Lease, error) {
	s.first()
	s.first = func() {}
	return Lease{Request: r, Token: 1, Since: time.Now(), Until: Until(time.Now(), r.TTL)}, nil
}
func (*granting) Renew(context.Context, Lease) (Lease, error) { return Lease{}, ErrLost }
func (*granting) Release(context.Context, Lease) error        { return nil }

// A call whose lease is lost before its work begins asks for another. The renewer may
// report the first loss again meanwhile. That must neither block the call nor end its next lease.
func TestALateReportOfALossDoesNotBlockTheNextLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &granting{}
		g, err := New(store)
		require.NoError(t, err)
		store.first = func() { g.alone["x"].Lose(nil, nil) }
		start := time.Now()
		require.NoError(t, Do(t.Context(), g.Name("x"), func(context.Context) error {
			g.alone["x"].Lose(&renew.Lease{}, nil)
			return nil
		}))
		assert.Zero(t, time.Since(start))
	})
}
