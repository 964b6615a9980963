package runs_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/runs"
)

func TestMarkersMatchWhatARecordWrites(t *testing.T) {
	imitation := []runs.Run{{Holder: runs.JobMarker, Error: runs.JobMarker}}
	for _, r := range []runs.Record{
		{},
		{Runs: imitation},
		{Job: &runs.Job{}},
		{Runs: imitation, Job: &runs.Job{Cursors: []runs.Cursor{{ID: "a"}}}},
	} {
		text, err := r.JSON()
		require.NoError(t, err)
		assert.True(t, strings.HasPrefix(string(text), runs.Prefix), "%s", text)
		assert.Equal(t, r.Job != nil, runs.IsJob(string(text)), "%s", text)
	}
}

func TestOtherValuesAreNoJobs(t *testing.T) {
	for _, value := range []string{"", `{"job":{}}`, `[{"holdfast_runs":1,"job":{}}]`} {
		assert.False(t, runs.IsJob(value), value)
	}
}
