package clienttest

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// LateRequestLeavesNoLease delays the request of a Try until its copy was refused and the holder has left. The
// request arrives after the caller's Guard has closed. direct is a store on the same server without the link.
func LateRequestLeavesNoLease(t *testing.T, late *link.Late, delayed, direct guard.Store, opts ...guard.Option) {
	t.Helper()
	const name = "late-order"
	ctx, nothing := t.Context(), func(context.Context) error { return nil }
	caller, err := guard.New(delayed, opts...)
	require.NoError(t, err)
	other, err := guard.New(direct)
	require.NoError(t, err)
	require.NoError(t, guard.Do(ctx, caller.Name("warm-up"), nothing))
	holder, err := guard.Acquire(ctx, other.Name(name))
	require.NoError(t, err)

	late.Catch(name)
	ran, err := guard.Try(ctx, caller.Name(name), nothing)
	require.NoError(t, err)
	require.False(t, ran)
	require.NoError(t, holder.Release())
	require.NoError(t, caller.Close(ctx))
	late.Deliver(t)

	inspector, _ := guard.As[guard.Inspector](direct)
	holders, _, err := inspector.Inspect(ctx, name)
	require.NoError(t, err)
	assert.Empty(t, holders)
	require.NoError(t, other.Close(ctx))
}

// unreachable is a layer that fails all releases while it is down.
type unreachable struct {
	guard.Store
	down *atomic.Bool
}

func (s unreachable) Release(ctx context.Context, l guard.Lease) error {
	if s.down.Load() {
		return guard.ErrUnavailable
	}
	return s.Store.Release(ctx, l)
}

// LateRequestAfterAnOutageLeavesNoLease delays a request until its copy was granted, and that lease has expired
// because its release could not reach the store. direct is a store on the same server without the link.
func LateRequestAfterAnOutageLeavesNoLease(t *testing.T, late *link.Late, delayed, direct guard.Store) {
	t.Helper()
	const name = "late-order"
	ctx, nothing := t.Context(), func(context.Context) error { return nil }
	var down atomic.Bool
	store := guard.Stack(delayed, func(next guard.Store) guard.Store { return unreachable{next, &down} })
	caller, err := guard.New(store, guard.TTL(2*time.Second), guard.ReleaseWithin(time.Millisecond))
	require.NoError(t, err)
	require.NoError(t, guard.Do(ctx, caller.Name("warm-up"), nothing))

	late.Catch(name)
	down.Store(true)
	require.NoError(t, guard.Do(ctx, caller.Name(name), nothing))
	time.Sleep(2 * time.Second) // By the Guard's own clock the lease is over then.
	down.Store(false)
	require.NoError(t, caller.Close(ctx))
	late.Deliver(t)

	inspector, _ := guard.As[guard.Inspector](direct)
	holders, _, err := inspector.Inspect(ctx, name)
	require.NoError(t, err)
	assert.Empty(t, holders)
}
