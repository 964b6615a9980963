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
	"github.com/holdfast-go/holdfast/retry"
)

// grantingFrom is a store whose acquisitions fail until a time.
type grantingFrom struct {
	*memstore.Store
	from time.Time
}

func (s grantingFrom) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if time.Now().Before(s.from) {
		return guard.Lease{}, guard.ErrUnavailable
	}
	return s.Store.Acquire(ctx, r)
}

func TestASlowScheduleOfTheGuardCostsNoRun(t *testing.T) {
	slow := retry.Constant(time.Minute)
	for _, option := range []guard.Option{guard.WaitBy(slow), guard.Backoff(slow)} {
		synctest.Test(t, func(t *testing.T) {
			locks, err := guard.New(grantingFrom{memstore.New(), time.Now().Add(2 * time.Second)}, option)
			require.NoError(t, err)
			ran, err := job.RunDue(t.Context(), locks.Name("report"), job.Every(time.Hour), func(context.Context, time.Time) error { return nil })
			require.NoError(t, err)
			assert.True(t, ran)
		})
	}
}
