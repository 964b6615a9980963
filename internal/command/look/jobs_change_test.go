package look_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// "holdfast jobs" has no --ttl, and the store used to refuse its default of 30 s.
func TestJobsChangesAJobOnAStoreWithAShortMaxTTL(t *testing.T) {
	t.Parallel()
	for name, servers := range map[string]int{"one server": 1, "Redlock": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var urls []string
			for _, s := range redistest.Nodes(t, servers) {
				urls = append(urls, "redis://"+s.Addr()+"?max_ttl=3s")
			}
			store := strings.Join(urls, ",")
			// This call also waits for the end of the restart grace.
			code, _, says := run("job", "--store", store, "--once", "--ttl", "3s", "--catch-up", "2d", "--cron", "@daily", "--tz", "UTC", "report", "--", "true")
			require.Zero(t, code, says)

			for _, step := range [][2]string{{"--pause", "report is paused"}, {"--resume", "report is not paused"}, {"--forget", "Forgot report"}} {
				code, out, says := run("jobs", "--store", store, step[0], "report")
				assert.Zero(t, code, says)
				assert.Contains(t, out, step[1])
			}
		})
	}
}

func TestJobsSaysWhyANameOfOnceCannotBePaused(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	code, _, says := s.run("once", "--every", "1h", "report", "--", "true")
	require.Zero(t, code, says)

	code, _, says = s.run("jobs", "--pause", "report")
	assert.Equal(t, 1, code)
	assert.Contains(t, says, "after a move from once")
}
