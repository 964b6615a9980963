package telemetry_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// faulty fails each method for which it has an error.
type faulty struct {
	guard.Store
	acquire, renew, release error
}

func (f faulty) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if f.acquire != nil {
		return guard.Lease{}, f.acquire
	}
	return f.Store.Acquire(ctx, r)
}

func (f faulty) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	if f.renew != nil {
		return l, f.renew
	}
	return f.Store.Renew(ctx, l)
}

func (f faulty) Release(ctx context.Context, l guard.Lease) error {
	if f.release != nil {
		return f.release
	}
	return f.Store.Release(ctx, l)
}

// workload produces every documented outcome and error type, in virtual time. It ignores the
// errors of its calls, because the telemetry reports them.
func workload(t *testing.T, observer guard.Observer) {
	ctx := t.Context()
	process := func(store guard.Store) *guard.Guard {
		g, err := guard.New(store, guard.Observe(observer), guard.TTL(10*time.Second), guard.Wait(time.Minute))
		require.NoError(t, err)
		return g
	}
	order := func(g *guard.Guard, opts ...guard.Option) guard.Name { return g.Class("order", opts...).Name("42") }
	quick := func(context.Context) error { return nil }
	slow := func(context.Context) error { time.Sleep(time.Minute); return nil }

	store := memstore.New()
	a, b := process(store), process(store)
	contend := func(holder, waiter guard.Name) {
		lock, err := guard.Acquire(ctx, holder)
		require.NoError(t, err)
		guard.Try(ctx, waiter, quick)
		guard.Do(ctx, waiter.Wait(time.Second), quick)
		canceled, cancel := context.WithCancel(ctx)
		time.AfterFunc(time.Second, cancel)
		guard.Do(canceled, waiter, quick)
		time.AfterFunc(time.Second, func() { lock.Release() })
		guard.Do(ctx, waiter, slow)
	}
	contend(a.Name("plain"), b.Name("plain"))
	contend(order(a), order(b))
	contend(order(a), order(b, guard.AtMost(2)))

	guard.Do(ctx, order(a), func(ctx context.Context) error { return guard.Do(ctx, order(a), quick) })
	guard.Do(ctx, order(a), func(ctx context.Context) error {
		return fence.Report(ctx, &fence.StaleError{Name: order(a).String(), Presented: fence.From(ctx), Seen: fence.From(ctx) + 1})
	})
	require.Panics(t, func() { guard.Do(ctx, order(a), func(context.Context) error { panic("in the work") }) })
	for range 2 {
		guard.OncePer(ctx, order(a), time.Minute, quick)
	}
	require.NoError(t, a.Close(ctx))
	guard.Do(ctx, order(a), quick)

	kept := guard.State{Token: 1, Kept: true, Trace: "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01"}
	for _, f := range []faulty{
		{acquire: &guard.HeldError{State: kept}},
		{acquire: guard.ErrUnavailable},
		{acquire: guard.ErrUnsupported},
		{acquire: guard.ErrInvalid},
		{acquire: errors.New("unclassified")},
		{renew: guard.ErrUnavailable},
		{renew: errors.New("unclassified")},
		{release: guard.ErrUnavailable},
	} {
		f.Store = memstore.New()
		guard.Do(ctx, order(process(f)), slow)
	}
	time.Sleep(time.Hour) // Background retries have to end before the bubble does.
}
