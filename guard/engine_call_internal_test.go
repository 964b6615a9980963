package guard

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/internal/renew"
)

// With the allocator's header of 8 bytes a call fills its size class. One more word would cost 128 bytes
// for each lock.
func TestACallStaysInItsSizeClass(t *testing.T) {
	assert.LessOrEqual(t, int(reflect.TypeFor[call]().Size())+8, 768)
}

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

// countingRenewals is a granting store that counts the renewals that reach it.
type countingRenewals struct {
	granting
	renewals int
}

func (s *countingRenewals) Renew(ctx context.Context, l Lease) (Lease, error) {
	s.renewals++
	return s.granting.Renew(ctx, l)
}

// The renewal of a forfeited lease may start when its call is already asking for another, and has none to send.
func TestALateRenewalSendsNoEmptyLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &countingRenewals{}
		g, err := New(store)
		require.NoError(t, err)
		over := false
		store.first = func() { _, over, _ = g.alone["x"].Renew(t.Context()) }
		require.NoError(t, Do(t.Context(), g.Name("x"), func(context.Context) error { return nil }))
		assert.True(t, over)
		assert.Zero(t, store.renewals)
	})
}
