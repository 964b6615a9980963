package telemetry_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// jobWorkload comes first, so that its due time is the start of virtual time.
func jobWorkload(t *testing.T, observer guard.Observer) {
	t.Helper()
	locks, err := guard.New(memstore.New(), guard.Observe(observer))
	require.NoError(t, err)
	_, err = job.RunDue(t.Context(), locks.Name("report"), job.Every(time.Hour), func(context.Context, time.Time) error { return nil })
	require.NoError(t, err)
}
