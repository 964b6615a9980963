//go:build unix

package redistest_test

import (
	"bufio"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

func TestPausedIsHowLongTheProcessDidNotRun(t *testing.T) {
	t.Parallel()
	const stop = 300 * time.Millisecond
	began := time.Now()
	c := proc.Rerun(t, "TestChild", child+"=paused")
	require.NoError(t, c.Await("go"))
	require.NoError(t, c.Freeze())
	time.Sleep(stop)
	require.NoError(t, c.Thaw())
	_, err := c.In.Write([]byte{'\n'})
	require.NoError(t, err)
	lines := bufio.NewScanner(c.Out)
	var paused [2]time.Duration
	for i := range paused {
		require.True(t, lines.Scan())
		ms, err := strconv.Atoi(lines.Text())
		require.NoError(t, err)
		paused[i] = time.Duration(ms) * time.Millisecond
	}
	require.GreaterOrEqual(t, paused[0], stop-20*time.Millisecond, "the goroutine that looks had up to 5 ms to sleep")
	require.LessOrEqual(t, paused[0], time.Since(began))
	require.Zero(t, paused[1], "none since now")
}
