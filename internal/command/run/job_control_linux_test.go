package run_test

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// inBash is Lines.Shell for a script that needs bash.
func inBash(l *clitest.Lines, script string) []string {
	command := l.Shell(script)
	command[1] = "bash"
	return command
}

func isStopped(pid int) bool {
	stat, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return strings.Contains(string(stat), ") T ")
}

// A step of such a script has a process group of its own. Bash used to see it as stopped, with the status 147,
// and began the next step while it still ran.
func TestAScriptWithJobControlWaitsForAStepThatGetsASignal(t *testing.T) {
	t.Parallel()
	const script = `set -m; trap : TERM
		sh -c 'trap "exit 7" TERM; echo up >&9; while :; do sleep 0.01; done'
		echo $? >&9`
	for receiver, target := range map[string]int{"holdfast": 1, "the group": -1} {
		for range 5 {
			l := clitest.Listen(t)
			p := begin(t, "run", redistest.Unique(t), inBash(l, script))
			require.Equal(t, "up", l.Next())
			require.NoError(t, syscall.Kill(target*p.Process.Pid, syscall.SIGTERM))
			assert.Equal(t, "7", l.Next(), "the status of the step after TERM to %s", receiver)
			assert.Zero(t, p.End())
		}
	}
}

func TestASignalToTheGroupContinuesNoProcessThatWasStoppedOnPurpose(t *testing.T) {
	t.Parallel()
	// Only the daemon is outside the group. Its parent and an unrelated process are stopped.
	const script = `trap '' USR1
		sleep 1000 & echo $! >&9
		sh -c 'echo $$ >&9; setsid env --default-signal=USR1 sh -c "echo \$\$ >&9; exec sleep 1000"; true' &
		wait`
	l := clitest.Listen(t)
	p := begin(t, "run", redistest.Unique(t), l.Shell(script))
	var pids [3]int
	for i := range pids {
		pid, err := strconv.Atoi(l.Next())
		require.NoError(t, err)
		pids[i] = pid
	}
	stopped, daemon := pids[:2], pids[2:]
	for _, pid := range stopped {
		require.NoError(t, syscall.Kill(pid, syscall.SIGSTOP))
		require.Eventually(t, func() bool { return isStopped(pid) }, soon, tick)
	}

	require.NoError(t, syscall.Kill(-p.Process.Pid, syscall.SIGUSR1))
	require.Eventually(t, func() bool { return zombies(daemon) == 1 }, soon, tick)
	before := childrenOf(t, p.Process.Pid)
	require.NoError(t, syscall.Kill(-p.Process.Pid, syscall.SIGUSR1))
	awaitNewWitnesses(t, p, before) // The first signal has been dealt with by now.
	for _, pid := range stopped {
		assert.True(t, isStopped(pid))
	}
	// A TERM to holdfast could share the witnesses of the last signal, and pass for one to the group.
	require.NoError(t, syscall.Kill(-p.Process.Pid, syscall.SIGKILL))
	l.Over()
	p.End()
}
