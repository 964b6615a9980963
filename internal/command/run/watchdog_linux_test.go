package run_test

import (
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/command/run"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// works says that it is up, and then never ends.
const works = `sh -c 'echo up >&9; exec sleep 1000'`

// procFile returns a file of a process, or "" if that has ended.
func procFile(pid int, name string) string {
	text, _ := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), name))
	return string(text)
}

// watchdogOf returns the watchdog among the children of holdfast.
func watchdogOf(t *testing.T, holdfast int) (watchdog int) {
	t.Helper()
	require.Eventually(t, func() bool { // A process has no command line in the middle of its exec.
		for _, watchdog = range childrenOf(t, holdfast) {
			if strings.HasPrefix(procFile(watchdog, "cmdline"), "lock-watchdog\x00") {
				return true
			}
		}
		return false
	}, soon, tick, "holdfast has no watchdog")
	return watchdog
}

// awaitHandle returns once the watchdog has opened a handle of the process.
func awaitHandle(t *testing.T, watchdog int, pid string) {
	t.Helper()
	require.Eventually(t, func() bool {
		files, _ := os.ReadDir("/proc/" + strconv.Itoa(watchdog) + "/fdinfo")
		return slices.ContainsFunc(files, func(f os.DirEntry) bool {
			return strings.Contains(procFile(watchdog, "fdinfo/"+f.Name()), "\nPid:\t"+pid+"\n")
		})
	}, soon, tick)
}

func isGone(pid int) bool { return procFile(pid, "stat") == "" || zombies([]int{pid}) == 1 }

func TestTheCommandDiesWithHoldfast(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"the command itself":       "exec " + works,
		"a step of a script":       works + "; echo next step >&9",
		"in another process group": "timeout 1h " + works + "; true",
		"in another session":       "setsid -w " + works + "; true",
		"ignoring TERM":            "trap '' TERM; " + works + "; true",
		"a step that detaches":     "(setsid " + works + " &); sleep 1000",
		"a daemon":                 "setsid " + works + " &",
		"a loop of detached steps": "echo up >&9; for i in $(seq 300); do (setsid sleep 1000 &); done; sleep 1000",
		"under another holdfast":   `"$SELF" run --store "$STORE" "$HOLDFAST_NAME/inner" -- setsid -w ` + works + "; true",
	} {
		for target, sign := range map[string]int{"holdfast": 1, "its group": -1} {
			t.Run(name+"/KILL to "+target, func(t *testing.T) {
				t.Parallel()
				l := clitest.Listen(t)
				p := clitest.Prepare(t, clitest.On(redistest.Shared(t), redistest.Unique(t), l.Shell(script))...)
				p.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
				p.Env = append(p.Env, "SELF="+p.Path, "STORE="+redistest.Shared(t).Addr())
				p.Start()
				require.Equal(t, "up", l.Next())
				watchdog := watchdogOf(t, p.Process.Pid)
				require.NoError(t, syscall.Kill(sign*p.Process.Pid, syscall.SIGKILL))
				l.Over()
				assert.Eventually(t, func() bool { return isGone(watchdog) }, soon, tick)
				p.End()
			})
		}
	}
}

func TestProcessesWithoutTheEnvironmentDieWithHoldfast(t *testing.T) {
	t.Parallel()
	const bare = `env -i PATH="$PATH" sh -c 'echo $$ >&9; sleep 1000; true'`
	for name, script := range map[string]string{"the command": "exec " + bare, "a daemon": "setsid " + bare + " &"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for range 5 { // In some runs the system sends HUP to the shell as soon as the watchdog has stopped it.
				l := clitest.Listen(t)
				p := begin(t, "once", redistest.Unique(t), l.Shell(script), "--every=1d")
				pid := l.Next()
				awaitHandle(t, watchdogOf(t, p.Process.Pid), pid)
				p.Signal(syscall.SIGKILL)
				l.Over()
				p.End()
			}
		})
	}
}

// A supervisor may ask every process to end, and then kill only the one that it has started.
func TestTheCommandDiesWithHoldfastAfterATermToEveryProcess(t *testing.T) {
	t.Parallel()
	l := clitest.Listen(t)
	p := begin(t, "job", redistest.Unique(t), l.Shell("trap '' TERM; echo $$ >&9; exec sleep 1000"), "--now")
	pid := l.Next()
	awaitHandle(t, watchdogOf(t, p.Process.Pid), pid)
	for _, pid := range append(childrenOf(t, p.Process.Pid), p.Process.Pid) {
		_ = syscall.Kill(pid, syscall.SIGTERM) // holdfast dismisses one witness once the other has ended.
	}
	p.Signal(syscall.SIGKILL)
	l.Over()
	p.End()
}

func TestTheWatchdogSparesWhatIsNotOfItsRun(t *testing.T) {
	t.Parallel()
	name, l, others := redistest.Unique(t), clitest.Listen(t), clitest.Listen(t)
	reader := begin(t, "run", name, others.Shell(`echo $$ >&9; exec sleep 1000`), "--shared")
	spared := []string{others.Next()}

	p := clitest.Prepare(t, clitest.On(redistest.Shared(t), name, l.Shell(`(setsid sh -c 'echo $$ >&9; exec sleep 1000' &); sleep 1000`), "--shared")...)
	earlierChild := filepath.Join(t.TempDir(), "pid")
	p.Path, p.Args = "/bin/sh", append([]string{"sh", "-c", `sleep 1000 >&- 2>&- & echo $! >"$0"; exec "$@"`, earlierChild}, p.Args...)
	p.Start()
	daemon := l.Next()
	watchdog := watchdogOf(t, p.Process.Pid)
	awaitHandle(t, watchdog, daemon)
	p.Signal(syscall.SIGKILL)
	l.Over()
	require.Eventually(t, func() bool { return isGone(watchdog) }, soon, tick)

	text, err := os.ReadFile(earlierChild)
	require.NoError(t, err)
	for _, id := range append(spared, strings.TrimSpace(string(text))) {
		pid, err := strconv.Atoi(id)
		require.NoError(t, err)
		require.False(t, isGone(pid) || isStopped(pid))
		require.NoError(t, syscall.Kill(pid, syscall.SIGTERM))
	}
	assert.Equal(t, 143, reader.End())
}

// pm2 and at start a program with the environment of the client that has asked for it. Here the test is that manager.
func TestTheWatchdogSparesAServiceWithACopyOfTheEnvironment(t *testing.T) {
	t.Parallel()
	l := clitest.Listen(t)
	p := begin(t, "run", redistest.Unique(t), l.Shell(`env | grep ^HOLDFAST_RUN_ >&9; exec sleep 1000`))
	service := exec.Command("sleep", "1000")
	service.Env = []string{l.Next()}
	require.NoError(t, service.Start())
	watchdog := watchdogOf(t, p.Process.Pid)
	p.Signal(syscall.SIGKILL)
	l.Over()
	require.Eventually(t, func() bool { return isGone(watchdog) }, soon, tick)

	require.NoError(t, service.Process.Signal(syscall.SIGTERM))
	require.Error(t, service.Wait())
	assert.Equal(t, 143, clitest.Code(service.ProcessState))
}

// A dying holdfast closes the watchdog's input first, and on a busy machine is its parent for a while after that. The watchdog
// gave up in that time, and missed the orphans that had gone to process 1. Here a shell is such a holdfast.
func TestTheWatchdogOutlastsAHoldfastThatDiesSlowly(t *testing.T) {
	t.Parallel()
	l, p := clitest.Listen(t), clitest.Prepare(t)
	p.Env = append(p.Env, "SELF="+p.Path, "WATCHDOG="+run.WatchdogCommand, "RUN="+rand.Text())
	p.Path, p.Args = "/bin/sh", l.Shell(`
		(env "HOLDFAST_RUN_$RUN=1" ` + works + ` &)
		read go
		"$SELF" "$WATCHDOG" "$RUN" $$ </dev/null 9>&- &
		echo $! >&9
		read go`)[1:]
	input, err := p.StdinPipe()
	require.NoError(t, err)
	p.Start()
	require.Equal(t, "up", l.Next())
	_, err = input.Write([]byte("go\n"))
	require.NoError(t, err)
	watchdog, err := strconv.Atoi(l.Next())
	require.NoError(t, err)

	assert.Never(t, func() bool { return isGone(watchdog) }, time.Second, tick)
	p.Signal(syscall.SIGKILL)
	l.Over()
	assert.Eventually(t, func() bool { return isGone(watchdog) }, soon, tick)
	p.End()
}

// Only the inner watchdog knows the daemon once both holdfasts are dead. The outer one used to kill it at its work.
func TestTheWatchdogLeavesThatOfAnInnerHoldfastToFinish(t *testing.T) {
	t.Parallel()
	l := clitest.Listen(t)
	const daemon = `(setsid env -i PATH="$PATH" sh -c "echo \$\$ >&9; exec sleep 1000" &); sleep 1000`
	p := clitest.Prepare(t, clitest.On(redistest.Shared(t), redistest.Unique(t), l.Shell(
		`echo $$ >&9; exec "$SELF" run --store "$STORE" "$HOLDFAST_NAME/inner" -- sh -c '`+daemon+`'`))...)
	p.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p.Env = append(p.Env, "SELF="+p.Path, "STORE="+redistest.Shared(t).Addr())
	p.Start()
	innerHoldfast, err := strconv.Atoi(l.Next())
	require.NoError(t, err)
	pid := l.Next()
	outer, inner := watchdogOf(t, p.Process.Pid), watchdogOf(t, innerHoldfast)
	awaitHandle(t, inner, pid)

	require.NoError(t, syscall.Kill(inner, syscall.SIGSTOP)) // The outer one then comes first.
	require.NoError(t, syscall.Kill(-p.Process.Pid, syscall.SIGKILL))
	require.Eventually(t, func() bool { return isGone(outer) }, soon, tick)
	require.False(t, isGone(inner))
	require.NoError(t, syscall.Kill(inner, syscall.SIGCONT))
	l.Over()
}

func TestNoProcessIsLeftAfterANormalEnd(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"of the command": "echo up >&9; read go",
		"of a daemon":    "exec 8<&0; (echo up >&9; read go <&8) &",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := clitest.Listen(t)
			p := clitest.Prepare(t, clitest.On(redistest.Shared(t), redistest.Unique(t), l.Shell(script))...)
			input, err := p.StdinPipe()
			require.NoError(t, err)
			p.Start()
			require.Equal(t, "up", l.Next())
			children := append(childrenOf(t, p.Process.Pid), watchdogOf(t, p.Process.Pid))
			_, err = input.Write([]byte("go\n"))
			require.NoError(t, err)
			require.Zero(t, p.End())
			for _, pid := range children {
				assert.Empty(t, procFile(pid, "stat"), "not even a zombie is left")
			}
		})
	}
}

func TestAJobCollectsNoZombiesWhileItsCommandCannotBeStarted(t *testing.T) {
	f := newFleet(t)
	path := filepath.Join(t.TempDir(), "report")
	require.NoError(t, os.WriteFile(path, []byte("#!/no/such/interpreter\n"), 0o700))
	p := f.start([]string{"--", path}, often)
	require.Eventually(t, func() bool {
		return len(slices.DeleteFunc(f.status().Runs, func(run job.Attempt) bool { return run.State != job.Failed })) >= 8
	}, soon, tick)
	assert.LessOrEqual(t, len(childrenOf(t, p.Cmd.Process.Pid)), 4, "those of one attempt")
}
