//go:build unix

package proc_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

func TestAServerThatEndedByItselfHasNoPid(t *testing.T) {
	s := proc.Use(t, proc.Spec{
		Program: proc.Find("sh", ""),
		Args:    func(string, int) []string { return []string{"-c", "echo up; exec sleep 60"} },
		Ready:   "up",
	})
	require.NoError(t, syscall.Kill(s.Pid(), syscall.SIGKILL))
	require.Eventually(t, func() bool { return s.Pid() == 0 }, time.Minute, 10*time.Millisecond)
}
