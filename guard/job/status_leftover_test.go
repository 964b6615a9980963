package job_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/runs"
)

func TestALeftoverProcessMakesAJobOverdueOnceItHoldsUpARun(t *testing.T) {
	for name, tc := range map[string]struct {
		run   func(context.Context, guard.Name, func(context.Context, time.Time) error) error
		after time.Duration
	}{
		"at the next due time": {func(ctx context.Context, n guard.Name, fn func(context.Context, time.Time) error) error {
			_, err := job.RunDue(ctx, n, job.Every(time.Hour), fn)
			return err
		}, time.Hour},
		"after two minutes without a schedule": {job.RunNow, 2 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			locks, err := guard.New(memstore.New())
			require.NoError(t, err)
			n := locks.Name("report")
			status := func() job.Info {
				info, err := job.Status(t.Context(), n)
				assert.NoError(t, err)
				return info
			}
			require.NoError(t, tc.run(t.Context(), n, func(ctx context.Context, _ time.Time) error {
				runs.NoteLeftover(ctx, "ssh (7)")
				time.Sleep(tc.after - time.Second)
				assert.Equal(t, job.Running, status().State, name)
				assert.Contains(t, status().Last().Error, "left behind ssh (7)", name)
				time.Sleep(time.Second)
				assert.Equal(t, job.Overdue, status().State, name)
				return nil
			}))
			assert.Empty(t, status().Last().Error, name)
		})
	}
}
