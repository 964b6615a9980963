package guard_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

type valueKey struct{}

// The work's context is made when it is first asked for something. When that
// happens must make no difference.
func TestTheWorksContextIsTheSameWheneverItIsFirstUsed(t *testing.T) {
	ended := func(t *testing.T, ctx context.Context, cause error) {
		t.Helper()
		select {
		case <-ctx.Done():
		default:
			t.Error("not done")
		}
		assert.ErrorIs(t, ctx.Err(), context.Canceled)
		assert.ErrorIs(t, context.Cause(ctx), cause)
	}
	for _, early := range []bool{true, false} {
		t.Run(fmt.Sprint("used early: ", early), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				store := newFaults()
				g := newGuard(t, store, guard.TTL(time.Minute))
				caller, cancel := context.WithTimeout(context.WithValue(t.Context(), valueKey{}, 7), time.Hour)
				defer cancel()
				acquire := func(name string) (*guard.Lock, context.Context) {
					h, err := guard.Acquire(caller, g.Name(name))
					require.NoError(t, err)
					ctx := h.Context()
					if early {
						require.NoError(t, ctx.Err())
						require.Equal(t, h.Token(), fence.From(ctx))
					}
					return h, ctx
				}

				h, ctx := acquire("released")
				require.NoError(t, h.Release())
				ended(t, ctx, context.Canceled)
				assert.Equal(t, h.Token(), fence.From(ctx), "the token stays: that is what the storage refuses")

				store.renew = func(context.Context, guard.Lease) (guard.Lease, error) { return guard.Lease{}, guard.ErrLost }
				h, ctx = acquire("lost")
				time.Sleep(30 * time.Second)
				synctest.Wait()
				ended(t, ctx, guard.ErrLost)
				require.ErrorIs(t, h.Release(), guard.ErrLost)
				store.renew = nil

				h, ctx = acquire("caller")
				assert.Equal(t, 7, ctx.Value(valueKey{}))
				want, _ := caller.Deadline()
				at, ok := ctx.Deadline()
				assert.True(t, ok)
				assert.Equal(t, want, at)
				cancel()
				ended(t, ctx, context.Canceled)
				require.NoError(t, h.Release())
			})
		})
	}
}

func TestTheWorksContextMayBeUsedFirstByManyAtOnce(t *testing.T) {
	g := newGuard(t, newFaults())
	for range 50 {
		h, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		ctx := h.Context()
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				inner, cancel := context.WithCancel(ctx)
				defer cancel()
				<-inner.Done()
			})
		}
		all.Go(func() { assert.NoError(t, h.Release()) })
		all.Wait()
		assert.ErrorIs(t, context.Cause(ctx), context.Canceled)
	}
}

func TestAReleaseHasTheValuesOfItsCallerButNotItsCause(t *testing.T) {
	store := newFaults()
	var releasing context.Context
	store.release = func(ctx context.Context, _ guard.Lease) error {
		releasing = ctx
		return nil
	}
	caller, leave := context.WithCancelCause(context.WithValue(t.Context(), valueKey{}, 7))
	require.NoError(t, guard.Do(caller, newGuard(t, store).Name("a"), nothing))
	leave(errors.New("the caller has left"))

	assert.Equal(t, 7, releasing.Value(valueKey{}))
	assert.Equal(t, context.Canceled, context.Cause(releasing))
	type absentKey struct{}
	lookUp := func() { _, _ = releasing.Value(valueKey{}), releasing.Value(absentKey{}) }
	assert.Zero(t, testing.AllocsPerRun(100, lookUp), "go-redis looks up a value for each command")
}

func TestTokensRiseAndTravelInTheContext(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, newFaults())
		var last fence.Token
		for range 5 {
			require.NoError(t, guard.Do(t.Context(), g.Name("a"), func(ctx context.Context) error {
				assert.Greater(t, fence.From(ctx), last)
				last = fence.From(ctx)
				return nil
			}))
		}
	})
}

func TestASharedLockLeavesTheOuterTokenVisible(t *testing.T) {
	g := newGuard(t, memstore.New())
	permit := g.With(guard.AtMost(5)).Name("partner")
	var storage fence.Gate
	assert.ErrorIs(t, guard.Do(t.Context(), permit, storage.Raise), fence.ErrMissing)
	assert.NoError(t, guard.Do(t.Context(), g.Name("order"), func(ctx context.Context) error {
		assert.NoError(t, guard.All(ctx, []guard.Name{permit}, storage.Raise))
		return guard.Do(ctx, permit, storage.Raise)
	}))
}

func TestGoroutinesOfOneWorkShareItsGrant(t *testing.T) {
	g, err := guard.New(memstore.New())
	require.NoError(t, err)
	lock, err := guard.Acquire(t.Context(), g.Name("x"))
	require.NoError(t, err)
	var readers sync.WaitGroup
	for range 8 {
		readers.Go(func() { assert.Equal(t, lock.Token(), fence.From(lock.Context())) })
	}
	readers.Wait()
	ctx := lock.Context()
	assert.Zero(t, testing.AllocsPerRun(100, func() { fence.From(ctx) }), "the grant is built once")
	require.NoError(t, lock.Release())
}

func TestAProgramsOwnContextKeyDoesNotHideTheToken(t *testing.T) {
	require.NoError(t, guard.Do(t.Context(), newGuard(t, newFaults()).Name("x"), func(ctx context.Context) error {
		grant, err := fence.Require(ctx)
		assert.Equal(t, grant.Token, fence.From(context.WithValue(ctx, (*fence.Grant)(nil), &grant)))
		return err
	}))
}
