//go:build linux

package demo

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Linux lets another thread take the signal, so kill may return before the process stops. The frozen
// replica then finished its write in time, and the demo showed no refusal by the fence.
func TestFreezeReturnsOnlyAfterTheThaw(t *testing.T) {
	const rounds, env = 200, "HOLDFAST_TEST_FREEZES"
	if os.Getenv(env) != "" {
		for range rounds {
			freeze()
			_, err := os.Stdout.WriteString(".")
			require.NoError(t, err)
		}
		return
	}
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	require.NoError(t, err)
	defer out.Close()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^"+t.Name()+"$")
	cmd.Env, cmd.Stdout = append(cmd.Environ(), env+"=1"), out
	require.NoError(t, cmd.Start())
	for round := range int64(rounds) {
		var status syscall.WaitStatus
		_, err := syscall.Wait4(cmd.Process.Pid, &status, syscall.WUNTRACED, nil)
		require.NoError(t, err)
		require.True(t, status.Stopped())
		written, err := out.Stat()
		require.NoError(t, err)
		require.Equal(t, round, written.Size(), "the process went on before it was stopped")
		thaw(cmd.Process)
	}
	require.NoError(t, cmd.Wait())
}
