package postgres_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
)

// A test binary that is killed leaves neither a server nor its folder.
func TestKilledTestLeavesNothing(t *testing.T) {
	if os.Getenv("TO_BE_KILLED") != "" {
		postgres.Start(t)
		require.NoError(t, (&os.Process{Pid: os.Getpid()}).Kill())
		return
	}
	tmp := t.TempDir()
	for _, dir := range []string{tmp, filepath.Dir(tmp)} { // the server is somebody else
		require.NoError(t, os.Chmod(dir, 0o711))
	}
	cmd := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "TO_BE_KILLED=1", "TMPDIR="+tmp)
	require.EqualError(t, cmd.Run(), "signal: killed")
	assert.Eventually(t, func() bool {
		left, err := os.ReadDir(tmp)
		return err == nil && len(left) == 0
	}, time.Minute, 10*time.Millisecond)
}
