package run_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

const childOnly = "--signal-child-only"

// eachVerb has the flags with which each verb runs its command at once.
var eachVerb = map[string][]string{"run": {childOnly}, "once": {childOnly, "--every=1d"}, "job": {childOnly, "--now"}}

func TestWithChildOnlyAScriptFinishesItsStep(t *testing.T) {
	t.Parallel()
	// The step ends only after the script has had the signal, and a while in which it would have got its own.
	const script = `cd %s; trap ': >asked' %s
		env --default-signal sh -c 'echo up >&9; until [ -e asked ]; do sleep 0.01; done; sleep 0.7' &
		wait; wait $!; echo $? >&9`
	for verb, flags := range eachVerb {
		for _, name := range []string{"TERM", "INT", "QUIT"} {
			t.Run(verb+"/"+name, func(t *testing.T) {
				t.Parallel()
				l := clitest.Listen(t)
				p := begin(t, verb, redistest.Unique(t), l.Shell(fmt.Sprintf(script, l.Dir(), name)), flags...)
				require.Equal(t, "up", l.Next())
				p.Signal(signals[name])
				assert.Equal(t, "0", l.Next(), "the status of the step")
				assert.Zero(t, p.End(), p.Err.String())
			})
		}
	}
}

// counter takes 0.3 s to shut down, and exits with the number of TERMs that it has received by then.
const counter = `perl -e 'open(F, ">&=9"); $SIG{TERM} = sub { $n++ }; syswrite(F, "up\n");
	select(undef, undef, undef, 0.01) until $n; select(undef, undef, undef, 0.01) for 1..30; exit $n'`

func TestWithChildOnlyAProgramGetsOneSignal(t *testing.T) {
	requireTool(t, "perl")
	t.Parallel()
	for name, tc := range map[string]struct {
		script string
		target int // The process id is multiplied by it.
	}{
		"from a script that forwards it": {`trap 'sleep 0.1; kill $program' TERM; ` + counter + ` & program=$!; wait; wait $program`, 1},
		"from the sender, in the group":  {"exec " + counter, -1},
		"from holdfast, outside it":      {"exec setsid " + counter, -1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := clitest.Listen(t)
			p := begin(t, "run", redistest.Unique(t), l.Shell(tc.script), childOnly)
			require.Equal(t, "up", l.Next())
			require.NoError(t, syscall.Kill(tc.target*p.Process.Pid, syscall.SIGTERM))
			assert.Equal(t, 1, p.End())
		})
	}
}

// Without the flag, holdfast cannot tell this clean-up from a process that the signal has missed.
func TestWithChildOnlyASignalToTheGroupSparesACleanUpThatHasLeftIt(t *testing.T) {
	t.Parallel()
	l := clitest.Listen(t)
	const script = `trap 'timeout 1m sh -c "echo cleaning >&9; sleep 0.5"; echo $? >&9; exit' TERM; sleep 1000 & echo up >&9; wait`
	p := begin(t, "run", redistest.Unique(t), l.Shell(script), childOnly)
	require.Equal(t, "up", l.Next())
	p.Signal(syscall.SIGSTOP) // The clean-up wins the race this way.
	_, err := syscall.Wait4(p.Process.Pid, nil, syscall.WUNTRACED, nil)
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(-p.Process.Pid, syscall.SIGTERM))
	require.Equal(t, "cleaning", l.Next())
	p.Signal(syscall.SIGCONT)
	assert.Equal(t, "0", l.Next())
	p.End()
}

func TestWithChildOnlyWorkThatIsLeftBehindIsEndedAndInterruptsTheRun(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		worker string
		code   int
		state  job.State
	}{
		"a worker that is cut short": {"echo up; exec sleep 1000", 143, job.Dead},
		"a worker that shuts down":   {"trap 'exit 0' TERM; echo up; while :; do sleep 0.01; done", 0, job.Succeeded},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t)
			p := f.shell("trap 'exit 0' TERM; ("+tc.worker+") & wait", f.once(childOnly)...)
			require.Equal(t, "up", p.next())
			p.Signal(syscall.SIGTERM)
			assert.Equal(t, tc.code, p.End())
			assert.Equal(t, tc.state, f.status().State)
		})
	}
}

func TestWithChildOnlyNothingIsLeftOfAScriptThatDiesOfTheSignal(t *testing.T) {
	t.Parallel()
	for _, target := range []int{1, -1} {
		l := clitest.Listen(t)
		p := begin(t, "run", redistest.Unique(t), l.Shell(tree), childOnly)
		for range 3 {
			require.Equal(t, "up", l.Next())
		}
		require.NoError(t, syscall.Kill(target*p.Process.Pid, syscall.SIGTERM))
		l.Over()
		assert.Equal(t, 143, p.End(), p.Err.String())
	}
}

func TestWithChildOnlyAFilterOfTheOutputFinishes(t *testing.T) {
	t.Parallel()
	l := clitest.Listen(t)
	log := filepath.Join(l.Dir(), "log")
	script := `exec > >(cat >/dev/null; sleep 0.1; echo flushed >` + log + `); trap 'exit 0' TERM; echo up >&9; while :; do sleep 0.01; done`
	p := begin(t, "run", redistest.Unique(t), inBash(l, script), childOnly)
	require.Equal(t, "up", l.Next())
	p.Signal(syscall.SIGTERM)
	assert.Zero(t, p.End())
	text, err := os.ReadFile(log)
	require.NoError(t, err)
	assert.Equal(t, "flushed\n", string(text))
}

func TestWithChildOnlyASignalAfterTheCommandsEndReachesWhatIsLeft(t *testing.T) {
	f := newFleet(t)
	p := f.shell("setsid sleep 1000 &", "--now", childOnly)
	require.Eventually(t, func() bool { return strings.Contains(f.status().Last().Error, "left behind") }, soon, tick)
	p.Signal(syscall.SIGTERM)
	assert.Equal(t, 143, p.End())
}

// The command ignores TERM and so outlives its descendants, which only a signal from holdfast can end.
func TestWithChildOnlyALostLeaseAndATimeoutSendTermToEveryDescendant(t *testing.T) {
	t.Parallel()
	const descendant = `setsid env --default-signal sh -c 'trap "echo told >&9; exit" TERM; echo up >&9; while :; do sleep 0.2 & wait; done'`
	const script = `trap '' TERM; (` + descendant + ` &); ` + descendant + `; exec sleep 1000`
	for verb, flags := range eachVerb {
		for cause, want := range map[string]int{"--ttl=4s": cli.Lost, "--timeout=3s": cli.TimedOut} {
			t.Run(verb+"/"+cause, func(t *testing.T) {
				t.Parallel()
				name, l := redistest.Unique(t), clitest.Listen(t)
				p := begin(t, verb, name, l.Shell(script), append([]string{cause}, flags...)...)
				require.Equal(t, []string{"up", "up"}, []string{l.Next(), l.Next()})
				if want == cli.Lost {
					require.NoError(t, redistest.Shared(t).Client(t).Del(t.Context(), "lock:{"+name+"}").Err())
				}
				assert.Equal(t, []string{"told", "told"}, []string{l.Next(), l.Next()})
				l.Over()
				assert.Equal(t, want, p.End(), p.Err.String())
			})
		}
	}
}
