package job

import (
	"context"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// Forget deletes the record of a job, so that a retired one is not overdue for ever. It waits for a
// run in progress as [guard.Do] does. A replica that still has the job starts a new record. A saved
// value that is no record is left alone, with a [guard.ErrInvalid]. On a name that guard.OncePer has used,
// Forget and [RunNow] also wait for the end of its cool-down.
func Forget(ctx context.Context, n guard.Name) error {
	return doOnRecord(ctx, n, func(ctx context.Context) error {
		saved, err := guard.LoadSaved(ctx, n)
		if err != nil {
			return err
		}
		if _, err := parse(n.String(), saved.Value); err != nil {
			return err
		}
		if err := guard.Delete(runs.AsKeeper(ctx), n); err != nil {
			return err
		}
		begunBy(n, clockOf(saved).now()).Forget(n.String())
		guard.ReportJob(ctx, n, guard.JobEvent{Kind: guard.JobStopped})
		return nil
	})
}
