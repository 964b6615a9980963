package guard_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestDetachKeepsValuesButNoDeadlineLockOrToken(t *testing.T) {
	bubble(t, func(t *testing.T) {
		type userKey struct{}
		g := newGuard(t, memstore.New())
		ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), userKey{}, "ann"), time.Hour)
		defer cancel()
		var task <-chan error
		require.NoError(t, guard.All(ctx, []guard.Name{g.Name("a"), g.Name("b")}, func(ctx context.Context) error {
			require.ErrorContains(t, guard.Do(context.WithoutCancel(ctx), g.Name("a"), nothing), "guard.Detach")
			detached := guard.Detach(ctx)
			_, limited := detached.Deadline()
			assert.False(t, limited)
			assert.False(t, guard.Holds(detached, g.Name("a")))
			assert.Zero(t, fence.From(detached))
			assert.ErrorIs(t, guard.Save(detached, g.Name("a"), time.Hour, 1), guard.ErrInvalid)
			task = started(func() error {
				return guard.Do(detached, g.Name("a"), func(own context.Context) error {
					assert.Equal(t, "ann", own.Value(userKey{}))
					assert.Greater(t, fence.From(own), fence.For(ctx, "a"))
					assert.Zero(t, fence.For(own, "b"))
					return guard.Cause(own)
				})
			})
			assert.Empty(t, task, "the task has not waited")
			return nil
		}))
		require.NoError(t, <-task)
	})
}

func TestTheOutageOfADetachedTaskDoesNotInterruptItsOrigin(t *testing.T) {
	insideWork(t, 0, func(ctx context.Context, t *testing.T, g *guard.Guard, store *faults) {
		meetOutage(guard.Detach(ctx), t, store, g.Name("a"))
		assert.NoError(t, guard.Cause(ctx))
	})
}

func TestRunningWorkCanStartATrackedTaskDuringShutdown(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New())
		origin, err := guard.Acquire(t.Context(), g.Name("a"))
		require.NoError(t, err)
		stopped := started(func() error { return g.Shutdown(t.Context()) })
		detached := guard.Detach(origin.Context())
		require.ErrorIs(t, guard.Do(detached, g.Name("b"), nothing), guard.ErrClosed)
		task, done, err := g.Track(detached)
		require.NoError(t, err)
		require.NoError(t, origin.Release())
		_, _, err = g.Track(detached)
		require.ErrorIs(t, err, guard.ErrClosed, "its origin has ended")
		require.NoError(t, guard.Do(task, g.Name("a"), nothing))
		done()
		require.NoError(t, <-stopped)
	})
}
