package redlock_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

// With a node down, a holder's Load writes a seal. One over a lost record must not look like the trace of Forget,
// and one over that trace must keep it.
func TestOnlyForgetEndsAPauseWhenTheNodesRestartEmpty(t *testing.T) {
	loadAsHolder := func(t *testing.T, n guard.Name) {
		for range 2 { // The second holder seals the seal of the first.
			_, err := guard.Value(t.Context(), n, func(ctx context.Context) (guard.Saved, error) { return guard.LoadSaved(ctx, n) })
			require.NoError(t, err)
		}
	}
	forget := func(t *testing.T, n guard.Name) { require.NoError(t, job.Forget(t.Context(), n)) }
	runNow := func(t *testing.T, n guard.Name) {
		require.NoError(t, job.RunNow(t.Context(), n, func(context.Context, time.Time) error { return nil }))
	}
	type step = func(*testing.T, guard.Name)
	for title, tc := range map[string]struct {
		first  []step // These come before the replica reads the record again.
		paused bool
	}{
		"the replica comes first":  {paused: true},
		"holders have only loaded": {first: []step{loadAsHolder}, paused: true},
		"RunNow":                   {first: []step{runNow}, paused: true},
		"Forget":                   {first: []step{forget}},
		"Forget between holders":   {first: []step{loadAsHolder, forget, loadAsHolder}},
		"Forget and RunNow":        {first: []step{forget, runNow}},
	} {
		t.Run(title, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, q := newQuorum(t, 3)
				replica, operator := newGuard(t, q), newGuard(t, q).Name("report")
				var runs atomic.Int32
				go func() {
					err := job.Run(t.Context(), replica.Name("report"), job.Every(time.Hour), func(context.Context, time.Time) error {
						runs.Add(1)
						return nil
					})
					assert.ErrorIs(t, err, guard.ErrClosed)
				}()
				time.Sleep(time.Minute)
				require.NoError(t, job.Pause(t.Context(), operator))
				time.Sleep(10 * time.Minute)

				for _, n := range nodes {
					n.wipe()
				}
				nodes[2].mode.Store(refuses)
				for _, step := range tc.first {
					step(t, operator)
				}
				time.Sleep(time.Hour)

				info, err := job.Status(t.Context(), operator)
				require.NoError(t, err)
				assert.Equal(t, tc.paused, !info.PausedAt.IsZero(), "the job is paused")
				assert.Equal(t, tc.paused, runs.Load() == 0, "the job has not run")
				nodes[2].mode.Store(passes)
				require.NoError(t, replica.Close(t.Context()))
				time.Sleep(time.Minute)
			})
		})
	}
}
