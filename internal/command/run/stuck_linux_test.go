package run_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// Ctrl-S stops who writes to a terminal, and a pipe is full when its reader has no time.
func TestACommandEndsThoughStderrIsFull(t *testing.T) {
	t.Parallel()
	s, name, l := redistest.Shared(t), redistest.Unique(t), clitest.Listen(t)
	p := clitest.Prepare(t, clitest.On(s, name, l.Shell("echo up >&9; exec sleep 1000"), "--ttl=1s")...)
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	_, err = w.Write(make([]byte, 1<<16))
	require.NoError(t, err)
	p.Stderr = w
	p.Start()
	require.NoError(t, w.Close())
	require.Equal(t, "up", l.Next())
	require.NoError(t, s.Client(t).Del(t.Context(), "lock:{"+name+"}").Err())
	l.Over()
}

// sshd starts a command as the leader of a session, and hangs up when the connection is gone.
func TestNothingIsLeftWhenTheConnectionIsLost(t *testing.T) {
	t.Parallel()
	s, name, l := redistest.Shared(t), redistest.Unique(t), clitest.Listen(t)
	command := l.Shell("sleep 1000 & echo up >&9; wait; wait")
	shell := bash(t, `exec script -qc 'exec $H run $N -- sh -c "$SCRIPT"' /dev/null`)
	shell.Env = append(shell.Env, "SHELL=/bin/sh", "N="+name, "SCRIPT="+command[3])
	require.NoError(t, shell.Start())
	require.Equal(t, "up", l.Next())
	require.NoError(t, shell.Process.Kill())
	l.Over()
	_ = shell.Wait()
	require.Eventually(t, func() bool { return !held(t, s.Client(t), name) }, soon, tick)
}

// Without room for another thread Go would end holdfast, and the command be without its lock.
func TestHoldfastOutlivesACommandThatUsesUpAllProcesses(t *testing.T) {
	requireTool(t, "perl")
	t.Parallel()
	// The limit counts all processes of a user, so runs of this test that overlap need different ones.
	user := fmt.Sprint("--reuid=", 40000+os.Getpid()%20000)
	if os.Getuid() != 0 || exec.Command("setpriv", user, "--clear-groups", "true").Run() != nil {
		clitest.Missing(t, "it takes root, who can become another user")
	}
	s, name, l := redistest.Shared(t), redistest.Unique(t), clitest.Listen(t)
	program := filepath.Join(l.Dir(), "holdfast") // the other user may not see the original
	require.NoError(t, exec.Command("cp", clitest.Command().Path, program).Run())
	require.NoError(t, exec.Command("chmod", "-R", "a+rwX", filepath.Dir(l.Dir())).Run())
	hog := l.Shell(`exec perl -e 'for (1..300) { my $pid = fork; last if defined $pid && !$pid } open(F, ">&=9"); syswrite(F, "up\n") if $$ == $ARGV[0]; sleep 1000' $$`)
	p := clitest.Prepare(t, clitest.On(s, name, hog, "--ttl=1s")...)
	p.Args = append([]string{"setpriv", user, "--clear-groups", "prlimit", "--nproc=100", program}, p.Args[1:]...)
	p.Path, _ = exec.LookPath("setpriv")
	p.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p.Start()
	t.Cleanup(func() {
		// Until holdfast has been waited for, its id cannot name any other process group.
		if p.ProcessState == nil {
			_ = syscall.Kill(-p.Process.Pid, syscall.SIGKILL)
			_ = p.Wait()
			t.Log(p.Err.String())
		}
	})
	require.Equal(t, "up", l.Next())
	require.NoError(t, s.Client(t).Del(t.Context(), "lock:{"+name+"}").Err())
	l.Over()
	assert.Equal(t, cli.Lost, p.End(), p.Err.String())
}

// With the /proc of another PID namespace nothing is known of the command's children.
func TestALostLockEndsAContainerWithTheHostsProc(t *testing.T) {
	t.Parallel()
	if out, err := exec.Command("unshare", "-pf", "true").CombinedOutput(); err != nil {
		clitest.Missing(t, string(out))
	}
	s, name, l := redistest.Shared(t), redistest.Unique(t), clitest.Listen(t)
	p := clitest.Prepare(t, clitest.On(s, name, l.Shell("trap '' TERM; sleep 1000 & echo up >&9; wait"), "--ttl=1s")...)
	p.Args = append([]string{"unshare", "-pf", p.Path}, p.Args[1:]...)
	p.Path, _ = exec.LookPath("unshare")
	p.Start()
	require.Equal(t, "up", l.Next())
	require.NoError(t, s.Client(t).Del(t.Context(), "lock:{"+name+"}").Err())
	l.Over()
	assert.Equal(t, cli.Lost, p.End(), p.Err.String())
}

// A signal to the group that nobody passes on does not cost the next one.
func TestASignalIsPassedOnAfterOneToTheGroup(t *testing.T) {
	s, name, l := redistest.Shared(t), redistest.Unique(t), clitest.Listen(t)
	p := clitest.Prepare(t, clitest.On(s, name, l.Shell(`trap 'echo alarm >&9' ALRM; trap 'echo told >&9; exit 6' TERM; echo up >&9; while :; do sleep 0.01; done`))...)
	p.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p.Start()
	require.Equal(t, "up", l.Next())
	require.NoError(t, syscall.Kill(-p.Process.Pid, syscall.SIGWINCH))
	p.Signal(syscall.SIGTERM)
	assert.Equal(t, "told", l.Next())
	assert.Equal(t, 6, p.End())
}
