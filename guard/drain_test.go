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

func TestCancelledWorkSucceedsOnlyIfItFinishesUnderItsLease(t *testing.T) {
	type work = func(context.Context) error
	for verb, call := range map[string]func(context.Context, *guard.Guard, work) error{
		"Do": func(ctx context.Context, g *guard.Guard, fn work) error { return guard.Do(ctx, g.Name("a"), fn) },
		"All": func(ctx context.Context, g *guard.Guard, fn work) error {
			return guard.All(ctx, []guard.Name{g.Name("a"), g.Name("b")}, fn)
		},
		"OncePer": func(ctx context.Context, g *guard.Guard, fn work) error {
			_, err := guard.OncePer(ctx, g.Name("a"), time.Minute, fn)
			return err
		},
	} {
		for _, tc := range []struct {
			takes        time.Duration
			result, want error
		}{{2 * time.Second, nil, nil}, {2 * time.Second, errWork, guard.ErrLost}, {time.Hour, nil, guard.ErrLost}} {
			bubble(t, func(t *testing.T) {
				g := newGuard(t, memstore.New())
				working := started(func() error {
					return call(t.Context(), g, func(context.Context) error { time.Sleep(tc.takes); return tc.result })
				})
				require.ErrorIs(t, shutdownWithin(t, g, time.Second), context.DeadlineExceeded)
				assert.ErrorIs(t, <-working, tc.want, "%s %+v", verb, tc)
				require.NoError(t, g.Close(t.Context()))
			})
		}
	}
}

func TestShutdownWithTracksNewWorkUntilTheServersHaveStopped(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New())
		require.ErrorIs(t, g.ShutdownWith(t.Context(), nil), guard.ErrInvalid)
		leader := started(func() error { return guard.Lead(t.Context(), g.Name("leader"), untilDone) })
		require.Empty(t, leader)
		stopped := started(func() error {
			return g.ShutdownWith(t.Context(), nothing, func(context.Context) error { time.Sleep(time.Second); return errWork })
		})
		require.ErrorIs(t, <-leader, guard.ErrClosed)
		require.ErrorIs(t, guard.Do(t.Context(), g.Name("a"), nothing), guard.ErrClosed)
		ctx, done, err := g.Track(t.Context())
		require.NoError(t, err)

		time.Sleep(time.Minute)
		_, _, err = g.Track(t.Context())
		require.ErrorIs(t, err, guard.ErrClosed)
		require.NoError(t, guard.Do(ctx, g.Name("a"), nothing))
		done()
		require.ErrorIs(t, <-stopped, errWork)
		require.NoError(t, g.ShutdownWith(t.Context(), nothing), "it may be called again")
	})
}

func TestShutdownWithGivesUpOnAServerThreeSecondsAfterItsDeadline(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g, start := newGuard(t, memstore.New()), time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
		defer cancel()
		err := g.ShutdownWith(ctx, func(context.Context) error { <-t.Context().Done(); return nil })
		require.ErrorIs(t, err, context.DeadlineExceeded)
		assert.ErrorContains(t, err, "a server has not stopped")
		assert.Equal(t, 28*time.Second, time.Since(start))
	})
}
