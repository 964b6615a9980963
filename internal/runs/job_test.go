package runs_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/runs"
)

func TestThePhaseFollowsFromTheStoredFields(t *testing.T) {
	t.Parallel()
	const due, retryAt = `"due":"2030-01-01T12:00:00Z"`, `"retry_at":"2030-01-01T12:10:00Z"`
	for _, row := range []struct {
		stored    string
		phase     runs.Phase
		isDelayed bool
	}{
		{stored: `{}`, phase: runs.None},
		{stored: `{` + due + `,"attempts":0}`, phase: runs.NotBegun},
		{stored: `{` + due + `,"attempts":1}`, phase: runs.Attempted},
		{stored: `{` + due + `,"attempts":2,"failures":1}`, phase: runs.Attempted},
		{stored: `{` + due + `,"attempts":1,` + retryAt + `,"repeat":true}`, phase: runs.RepeatAt, isDelayed: true},
		{stored: `{` + due + `,"attempts":1,` + retryAt + `,"failures":1}`, phase: runs.RetryAt, isDelayed: true},
	} {
		var open runs.Open
		require.NoError(t, json.Unmarshal([]byte(row.stored), &open))
		assert.Equal(t, row.phase, open.Phase(), row.stored)
		assert.Equal(t, row.isDelayed, open.Phase().IsDelayed(), row.stored)
	}
}
