package job_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// distant is a store whose requests take half a round trip each way. Releases take a little longer.
type distant struct {
	*memstore.Store

	trip time.Duration
}

func (s distant) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	time.Sleep(s.trip / 2)
	defer time.Sleep(s.trip / 2)
	return s.Store.Acquire(ctx, r)
}

func (s distant) Release(ctx context.Context, l guard.Lease) error {
	time.Sleep(s.trip/2 + 100*time.Millisecond)
	defer time.Sleep(s.trip / 2)
	return s.Store.Release(ctx, l)
}

func (s distant) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	time.Sleep(s.trip / 2)
	defer time.Sleep(s.trip / 2)
	return s.Store.Load(ctx, l)
}

// The lease is released in the background after MaxHold, so the caller has to wait for the lock to
// save the outcome. Otherwise the job would show as running, and later as failed without its error.
func TestSingleCallsRecordARunThatReachesMaxHold(t *testing.T) {
	runDue := func(ctx context.Context, n guard.Name, fn work) error {
		_, err := job.RunDue(ctx, n, hourly, fn)
		return err
	}
	for name, tc := range map[string]struct {
		call   func(context.Context, guard.Name, work) error
		wait   guard.Option
		trip   time.Duration
		result error
		want   job.State
		lost   bool // The call returns ErrLost.
	}{
		"RunNow":            {job.RunNow, guard.Wait(time.Minute), 0, assert.AnError, job.Failed, true},
		"RunDue":            {runDue, guard.Wait(time.Minute), 0, assert.AnError, job.Failed, true},
		"NoWait":            {job.RunNow, guard.NoWait(), 0, assert.AnError, job.Failed, true},
		"a slow link":       {job.RunNow, guard.Wait(time.Minute), 2 * time.Second, assert.AnError, job.Failed, true},
		"RunNow that ended": {job.RunNow, guard.Wait(time.Minute), 0, nil, job.Succeeded, true},
		"RunDue that ended": {runDue, guard.Wait(time.Minute), 0, nil, job.Succeeded, false},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				f.store = distant{memstore.New(), tc.trip}
				err := tc.call(t.Context(), f.member(guard.MaxHold(time.Minute), tc.wait).name, func(ctx context.Context, _ time.Time) error {
					<-ctx.Done()
					time.Sleep(time.Second)
					return tc.result
				})
				assert.Equal(t, tc.lost, errors.Is(err, guard.ErrLost))
				assert.NotContains(t, fmt.Sprint(err), "not recorded")
				info := f.status()
				require.Equal(t, tc.want, info.State)
				assert.Len(t, f.reported(guard.JobKind(tc.want)), 1)
				if tc.result != nil {
					require.ErrorIs(t, err, tc.result)
					assert.Equal(t, err.Error(), info.Runs[0].Error)
				}
			})
		})
	}
}
