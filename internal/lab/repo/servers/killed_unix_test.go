//go:build unix

package servers_test

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

var shell = proc.Find("/bin/sh", "every Unix has it")

// Every descendant of the killed binary inherits descriptor 4, which is a pipe. So the end of
// that pipe proves that all of them are gone, including the reaper.
func TestKilledTestLeavesNothing(t *testing.T) {
	if os.Getenv("TO_BE_KILLED") != "" {
		startEverything(t)
		return
	}
	postgres.Program("postgres").Require(t)
	tmp := t.TempDir()
	for _, dir := range []string{tmp, filepath.Dir(tmp)} { // PostgreSQL runs as another user.
		require.NoError(t, os.Chmod(dir, 0o711))
	}
	read, write, err := os.Pipe()
	require.NoError(t, err)
	defer read.Close()
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "TO_BE_KILLED=1", "TMPDIR="+tmp)
	cmd.Stdout, cmd.ExtraFiles = os.Stdout, []*os.File{write, write}
	require.NoError(t, cmd.Start())
	defer cmd.Process.Kill()
	require.NoError(t, write.Close())

	require.NoError(t, read.SetReadDeadline(time.Now().Add(2*time.Minute)))
	lines := bufio.NewScanner(read)
	require.True(t, lines.Scan(), "the backend did not start: %v", lines.Err())
	require.NoError(t, cmd.Process.Kill())
	require.EqualError(t, cmd.Wait(), "signal: killed")
	require.False(t, lines.Scan())
	require.NoError(t, lines.Err(), "a process has survived")
	left, err := os.ReadDir(tmp)
	require.NoError(t, err)
	require.Empty(t, left)
}

// startEverything starts the processes that are hardest to end, and waits to be killed.
func startEverything(t *testing.T) {
	// This server has a child, and ignores the SIGHUP that a frozen orphan gets from the kernel.
	frozen := proc.Use(t, proc.Spec{Program: shell, Ready: "ready", Args: func(string, int) []string {
		return []string{"-c", "trap '' HUP; sleep 300 & echo ready; wait"}
	}})
	require.NoError(t, frozen.Freeze())

	// This installer has a child too, and is still running at the end. It keeps a backend of
	// PostgreSQL busy, which is outside the server's process group and would not notice its death.
	const query = "COPY (SELECT) TO PROGRAM 'echo busy >&4; sleep 300'"
	dsn := postgres.Start(t)
	proc.Use(t, proc.Spec{Program: shell, NoRoot: true, Setup: func(s *proc.Server) error {
		return s.Run(shell, "-c", `sleep 300 & "$@" || exit; wait`, "installer", postgres.Program("psql").Require(t), dsn, "-c", query)
	}})
}
