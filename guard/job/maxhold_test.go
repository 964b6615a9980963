package job_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// slowRelease is a store in which a release takes a while to arrive.
type slowRelease struct{ *memstore.Store }

func (s slowRelease) Release(ctx context.Context, l guard.Lease) error {
	time.Sleep(100 * time.Millisecond)
	return s.Store.Release(ctx, l)
}

// The lease is released in the background after MaxHold, so the caller has to wait for the lock to
// save the outcome. Otherwise the job would show as running, and later as failed without its error.
func TestSingleCallsRecordARunThatReachesMaxHold(t *testing.T) {
	cleansUp := func(ctx context.Context, _ time.Time) error {
		<-ctx.Done()
		time.Sleep(time.Second)
		return assert.AnError
	}
	for name, call := range map[string]func(context.Context, guard.Name) error{
		"RunNow": func(ctx context.Context, n guard.Name) error { return job.RunNow(ctx, n, cleansUp) },
		"RunDue": func(ctx context.Context, n guard.Name) error {
			_, err := job.RunDue(ctx, n, hourly, cleansUp)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				f.store = slowRelease{memstore.New()}
				err := call(t.Context(), f.member(guard.MaxHold(5*time.Second)).name)
				require.ErrorIs(t, err, assert.AnError)
				require.ErrorIs(t, err, guard.ErrLost)
				assert.NotContains(t, err.Error(), "not recorded")
				info := f.status()
				require.Equal(t, job.Failed, info.State)
				assert.Contains(t, info.Runs[0].Error, assert.AnError.Error())
				assert.Len(t, f.reported(guard.JobFailed), 1)
			})
		})
	}
}
