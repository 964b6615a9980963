package guard_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestShutdownWaitsForTrackedWork(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New())
		ctx, done, err := g.Track(t.Context())
		require.NoError(t, err)
		stopped := started(func() error { return shutdownWithin(t, g, time.Minute) })
		_, _, err = g.Track(t.Context())
		require.ErrorIs(t, err, guard.ErrClosed)
		require.NoError(t, guard.Do(ctx, g.Name("a"), nothing))
		require.ErrorIs(t, untilDone(ctx), guard.ErrClosed)
		done()
		done()
		require.ErrorContains(t, <-stopped, `deadline exceeded: cancelled the work under ["{tracked work}"]`)
	})
}

func TestTrackedWorkNoticesTheLossOfAnyLockOfAll(t *testing.T) {
	for _, lost := range []string{"a", "b", "c", ""} {
		bubble(t, func(t *testing.T) {
			g := newGuard(t, memstore.New())
			var tracked []context.Context
			track := func(ctx context.Context) {
				ctx, done, err := g.Track(context.WithoutCancel(ctx))
				require.NoError(t, err)
				t.Cleanup(done)
				tracked = append(tracked, ctx)
			}
			_ = guard.All(t.Context(), []guard.Name{g.Name("a"), g.Name("b"), g.Name("c")}, func(ctx context.Context) error {
				track(ctx)
				if lost != "" {
					require.NoError(t, guard.Break(t.Context(), g.Name(lost), fence.For(ctx, lost)))
				}
				time.Sleep(time.Minute)
				track(ctx)
				return nil
			})
			for _, ctx := range tracked {
				assert.Equal(t, lost != "", errors.Is(context.Cause(ctx), guard.ErrLost), "after the loss of %q", lost)
			}
		})
	}
}

func TestAWatchInTrackedWorkGoesOnDuringShutdown(t *testing.T) {
	bubble(t, func(t *testing.T) {
		store := memstore.New()
		g := newGuard(t, store)
		rival(t, store, "a", time.Minute)
		untilFree := func(ctx context.Context) error {
			for holder, err := range guard.WatchHolder(ctx, g.Name("a")) {
				if holder.Token == 0 {
					return err
				}
			}
			return errWork
		}
		ctx, done, err := g.Track(t.Context())
		require.NoError(t, err)
		stopped := started(func() error { return g.Shutdown(t.Context()) })
		assert.ErrorIs(t, untilFree(t.Context()), guard.ErrClosed)
		assert.NoError(t, untilFree(ctx))
		done()
		require.NoError(t, <-stopped)
	})
}
