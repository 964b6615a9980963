package guard_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

type fencedWork = func(context.Context) error

// nesting runs work inside one more lock, or with another selection of locks.
type nesting func(context.Context, *guard.Guard, fencedWork) error

func inDo(name string, opts ...guard.Option) nesting {
	return func(ctx context.Context, g *guard.Guard, work fencedWork) error {
		return guard.Do(ctx, g.With(opts...).Name(name), work)
	}
}

func inAll(a, b string) nesting {
	return func(ctx context.Context, g *guard.Guard, work fencedWork) error {
		return guard.All(ctx, []guard.Name{g.Name(a), g.Name(b)}, work)
	}
}

func inBy(names ...string) nesting {
	return func(ctx context.Context, _ *guard.Guard, work fencedWork) error { return work(fence.By(ctx, names...)) }
}

func inDetach(ctx context.Context, _ *guard.Guard, work fencedWork) error {
	return work(guard.Detach(ctx))
}

// electing has the locks that say who runs. Each is named "role".
var electing = map[string]nesting{
	"Lead": func(ctx context.Context, g *guard.Guard, work fencedWork) error {
		return guard.Lead(ctx, g.Name("role"), work)
	},
	"OncePer": func(ctx context.Context, g *guard.Guard, work fencedWork) error {
		_, err := guard.OncePer(ctx, g.Name("role"), time.Hour, work)
		return err
	},
	"Remember": func(ctx context.Context, g *guard.Guard, work fencedWork) error {
		_, err := guard.Remember(ctx, g.Name("role"), time.Hour, func(ctx context.Context) (int, error) { return 1, work(ctx) })
		return err
	},
	"job": func(ctx context.Context, g *guard.Guard, work fencedWork) error {
		return job.RunNow(ctx, g.Name("role"), func(ctx context.Context, _ time.Time) error { return work(ctx) })
	},
}

func runInside(ctx context.Context, g *guard.Guard, levels []nesting, work fencedWork) error {
	if len(levels) == 0 {
		return work(ctx)
	}
	return levels[0](ctx, g, func(ctx context.Context) error { return runInside(ctx, g, levels[1:], work) })
}

// fencedNames returns the names that a fence checks inside the levels.
func fencedNames(ctx context.Context, t *testing.T, g *guard.Guard, levels ...nesting) (names []string) {
	require.NoError(t, runInside(ctx, g, levels, func(ctx context.Context) error {
		grants, err := fence.Grants(ctx)
		for _, grant := range grants {
			names = append(names, grant.Name)
		}
		return err
	}))
	return names
}

func TestAFenceChecksEveryExclusiveLockAroundTheWork(t *testing.T) {
	for _, tc := range []struct {
		levels []nesting
		want   []string
	}{
		{[]nesting{inDo("c"), inDo("b"), inDo("a")}, []string{"c", "b", "a"}},
		{[]nesting{inDo("c"), inAll("a", "b"), inDo("d")}, []string{"c", "a", "b", "d"}},
		{[]nesting{inDo("a"), inDo("b", guard.Shared()), inDo("c")}, []string{"a", "c"}},
		{[]nesting{inDo("a"), inDo("b"), inBy("b")}, []string{"b"}},
		{[]nesting{inDo("a"), inDo("b"), inBy("a"), inDo("c")}, []string{"a", "c"}},
		{[]nesting{inDo("a"), inDetach, inDo("b")}, []string{"b"}},
	} {
		assert.Equal(t, tc.want, fencedNames(t.Context(), t, newGuard(t, memstore.New()), tc.levels...))
	}
}

func TestALockThatSaysWhoRunsCountsOnlyWithoutAnotherInside(t *testing.T) {
	for name, role := range electing {
		for _, tc := range []struct {
			levels []nesting
			want   []string
		}{
			{[]nesting{role}, []string{"role"}},
			{[]nesting{role, inDo("a", guard.Shared())}, []string{"role"}},
			{[]nesting{role, inDo("a")}, []string{"a"}},
			{[]nesting{role, inAll("a", "b")}, []string{"a", "b"}},
			{[]nesting{inDo("a"), role}, []string{"a", "role"}},
			{[]nesting{inDo("a"), role, inDo("b")}, []string{"a", "b"}},
			{[]nesting{role, inDo("a"), inBy("role", "a")}, []string{"role", "a"}},
			{[]nesting{role, inBy("role"), inDo("a")}, []string{"role", "a"}},
		} {
			assert.Equal(t, tc.want, fencedNames(t.Context(), t, newGuard(t, memstore.New()), tc.levels...), name)
		}
	}
}

// takeOver lets another process have the lock "order" and pass the gate, as after a failover.
func takeOver(ctx context.Context, t *testing.T, store guard.Store, gate *fence.Gate) {
	order := newGuard(t, store).Name("order")
	require.NoError(t, guard.Break(t.Context(), order, fence.For(ctx, "order")))
	require.NoError(t, guard.Do(t.Context(), order, gate.Raise))
}

func TestAStaleHolderOfAnOuterLockIsRefused(t *testing.T) {
	for name, inner := range map[string]nesting{"Do": inDo("customer"), "All": inAll("a", "b"), "OncePer": electing["OncePer"]} {
		var gate fence.Gate
		var late error
		store, seen := memstore.New(), &recorder{}
		g := newGuard(t, store)
		_ = guard.Do(t.Context(), g.With(guard.Observe(seen)).Name("order"), func(ctx context.Context) error {
			takeOver(ctx, t, store, &gate)
			return inner(ctx, g, func(ctx context.Context) error { late = gate.Raise(ctx); return late })
		})
		require.ErrorIs(t, late, fence.ErrStale, name)
		assert.Contains(t, seen.kinds(), guard.Stale, name)
	}
}

func TestATaskIsNotFencedByALockThatItHasOutlived(t *testing.T) {
	for name, origin := range map[string][]nesting{
		"Do": {inDo("order")}, "All": {inAll("order", "other")}, "By": {inDo("order"), inDo("other"), inBy("order")},
	} {
		g := newGuard(t, memstore.New())
		var task *guard.Lock
		require.NoError(t, runInside(t.Context(), g, origin, func(ctx context.Context) (err error) {
			task, err = guard.Acquire(context.WithoutCancel(ctx), g.Name("loyalty"))
			assert.Contains(t, fencedNames(task.Context(), t, g), "order", "%s: the outer lock is still held", name)
			return err
		}))
		assert.Equal(t, []string{"loyalty"}, fencedNames(task.Context(), t, g), name)

		require.NoError(t, task.Release())
		assert.Contains(t, fencedNames(task.Context(), t, g), "order", "%s: a write after both locks has to pass both", name)
	}
}

func TestATaskIsFencedByAnOuterLockThatWasLost(t *testing.T) {
	for name, end := range map[string]fencedWork{"found by a renewal": untilDone, "found by the release": nothing} {
		bubble(t, func(t *testing.T) {
			var gate fence.Gate
			var task context.Context
			store := memstore.New()
			g := newGuard(t, store)
			err := guard.Do(t.Context(), g.Name("order"), func(ctx context.Context) error {
				task = context.WithoutCancel(ctx)
				takeOver(ctx, t, store, &gate)
				return end(ctx)
			})
			require.ErrorIs(t, err, guard.ErrLost, name)
			require.ErrorIs(t, guard.Do(task, g.Name("loyalty"), gate.Raise), fence.ErrStale, name)
		})
	}
}
