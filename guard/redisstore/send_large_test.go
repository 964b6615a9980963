package redisstore_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// Each value takes 750 ms, so the check for dead connections overtakes it.
func TestALargeValueCrossesASlowLinkOnce(t *testing.T) {
	t.Parallel()
	const size = 60_000
	ctx, value, s := t.Context(), strings.Repeat("x", size), redistest.Start(t)
	p := redistest.NewProxy(t, s.Addr())
	p.Delay(3*time.Millisecond, 3*time.Millisecond)
	store := newStore(t, p.Client(t))
	load(t, s.Client(t))
	l, err := store.Acquire(ctx, clienttest.Request())
	require.NoError(t, err)
	_, err = store.Save(ctx, l, guard.Saved{}) // The server learns the script.
	require.NoError(t, err)
	p.Throttle(80_000)

	var carried int64
	copies := func() int64 {
		before := carried
		_, sent, received := p.Counts()
		carried = sent + received
		return (carried - before) / size
	}
	copies()

	_, err = store.Save(ctx, l, guard.Saved{Value: value, Version: guard.Version{Token: l.Token, Count: 1}, Keep: time.Hour})
	require.NoError(t, err)
	assert.EqualValues(t, 1, copies(), "Save")

	_, err = store.Load(ctx, l)
	require.NoError(t, err)
	assert.EqualValues(t, 1, copies(), "Load")

	l.Rest, l.Value = time.Hour, value
	require.NoError(t, store.Release(ctx, l))
	assert.EqualValues(t, 1, copies(), "the release with a result")

	_, err = store.Acquire(ctx, clienttest.Request())
	require.ErrorIs(t, err, guard.ErrHeld)
	assert.EqualValues(t, 1, copies(), "the refusal with that result")

	_, _, err = store.Inspect(ctx, l.Name)
	require.NoError(t, err)
	assert.EqualValues(t, 1, copies(), "Inspect")
}

// The time for a slow link would outlast the lease, and the next caller of Remember would run its function again.
func TestALargeResultGetsPastADeadConnectionBeforeItsLeaseEnds(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	load(t, s.Client(t))
	p := redistest.NewProxy(t, s.Addr())
	store, r := newStore(t, p.Client(t)), clienttest.Request()
	r.TTL = 2 * time.Second
	l, err := store.Acquire(t.Context(), r)
	require.NoError(t, err)
	p.Forget()
	l.Rest, l.Value = time.Hour, strings.Repeat("x", 60_000)
	require.NoError(t, store.Release(t.Context(), l))
}
