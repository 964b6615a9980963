//go:build unix

package run_test

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

const (
	often = "--cron=@every 100ms"
	// blocks prints the due time and the attempt, and waits for input that never comes.
	blocks = `echo $HOLDFAST_DUE $HOLDFAST_ATTEMPT; read line`
)

// fleet starts the replicas of one job.
type fleet struct {
	t     *testing.T
	store *redisstore.Store
	name  guard.Name
	due   time.Time // ten days ago, in Kathmandu
}

func newFleet(t *testing.T) fleet {
	t.Parallel()
	store, err := redisstore.New(redistest.Shared(t).Client(t))
	require.NoError(t, err)
	locks, err := guard.New(store)
	require.NoError(t, err)
	due := time.Now().AddDate(0, 0, -10).Truncate(time.Minute).In(time.FixedZone("", 5*3600+45*60))
	return fleet{t, store, locks.Name(redistest.Unique(t)), due}
}

// once returns the flags for one look at a yearly job that was due at f.due.
func (f fleet) once(more ...string) []string {
	return append([]string{"--once", "--cron", f.due.Format("4 15 2 1 *"), "--tz=Asia/Kathmandu", "--catch-up=480h"}, more...)
}

type replica struct {
	*clitest.Process
	next func() string // returns a line of the command's output, or "" at its end
}

func (f fleet) shell(script string, flags ...string) replica {
	return f.start([]string{"--", "sh", "-c", script}, flags...)
}

func (f fleet) start(command []string, flags ...string) replica {
	p := clitest.Prepare(f.t, clitest.On(redistest.Shared(f.t), f.name.String(), command, flags...)...)
	out, w, err := os.Pipe()
	require.NoError(f.t, err)
	defer w.Close()
	p.Args[1], p.Stdout, p.SysProcAttr = "job", w, &syscall.SysProcAttr{Setsid: true}
	// A garbage collection would hide leaked descriptors.
	p.Env = append(p.Env, "TZ=Asia/Tokyo", "GOGC=off", "SELF="+p.Path, "HOLDFAST_STORE="+redistest.Shared(f.t).Addr())
	input, err := p.StdinPipe()
	require.NoError(f.t, err)
	f.t.Cleanup(func() { input.Close(); out.Close() })
	p.Start()
	lines := bufio.NewScanner(out)
	return replica{p, func() string {
		out.SetReadDeadline(time.Now().Add(soon))
		lines.Scan()
		require.NoError(f.t, lines.Err())
		return lines.Text()
	}}
}

func (f fleet) status() job.Info {
	info, err := job.Status(f.t.Context(), f.name)
	assert.NoError(f.t, err)
	return info
}

func TestJobOnceRetriesAndThenHasNothingToDo(t *testing.T) {
	f := newFleet(t)
	p := f.shell("echo $HOLDFAST_DUE $HOLDFAST_ATTEMPT; exit 1$HOLDFAST_ATTEMPT", f.once("--retry=1", "--retry-delay=1ms")...)
	assert.Equal(t, 12, p.End())
	due := f.due.Format(time.RFC3339)
	assert.Equal(t, []string{due + " 1", due + " 2", ""}, []string{p.next(), p.next(), p.next()})
	assert.Regexp(t, `^.*attempt 1 failed: exit code 11\n.*attempt 2 failed: exit code 12\n$`, p.Err.String())

	p = f.shell("echo ran", f.once()...)
	assert.Equal(t, 1, p.End())
	assert.Empty(t, p.next()+p.Err.String(), "cron would send a mail for each check")
}

// A CronJob starts another pod after a failure, and takes its exit code for that of the job.
func TestJobOnceFailsAgainForAFailedDueTimeUntilItIsRepeated(t *testing.T) {
	f := newFleet(t)
	require.Equal(t, 7, f.shell("exit 7", f.once()...).End())
	second := f.shell("echo ran", f.once()...)
	assert.Equal(t, 1, second.End())
	assert.Empty(t, second.next())

	require.Zero(t, f.shell("true", "--repeat").End())
	assert.Zero(t, f.shell("exit 7", f.once()...).End())
}

func TestJobInterruptedByASignalIsRepeatedByAnotherReplica(t *testing.T) {
	for name, tc := range map[string]struct {
		signal syscall.Signal
		sign   int
	}{"TERM": {syscall.SIGTERM, 1}, "HUP": {syscall.SIGHUP, 1}, "INT to the group": {syscall.SIGINT, -1}} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t)
			first := f.shell(blocks, often)
			due := strings.TrimSuffix(first.next(), " 1")
			second := f.shell("trap 'exit 0' TERM; echo $HOLDFAST_DUE $HOLDFAST_ATTEMPT; while :; do sleep 0.02; done", often)
			require.NoError(t, syscall.Kill(tc.sign*first.Cmd.Process.Pid, tc.signal))
			assert.Equal(t, 128+int(tc.signal), first.End())
			assert.Contains(t, first.Err.String(), "attempt 1 was interrupted")
			assert.Equal(t, due+" 2", second.next())
			second.Signal(syscall.SIGTERM)
			assert.Zero(t, second.End())
			assert.Equal(t, job.Succeeded, f.status().Runs[0].State)
		})
	}
}

func TestJobCountsALostLockAgainstItsLimitButNoSignal(t *testing.T) {
	f := newFleet(t)
	p := f.shell(blocks, f.once("--max-interruptions=1")...)
	p.next()
	p.Signal(syscall.SIGTERM)
	assert.Equal(t, 143, p.End())
	assert.True(t, f.status().Runs[0].Stopped)
	assert.Equal(t, 79, f.shell(`"$SELF" unlock "$HOLDFAST_NAME" --token $HOLDFAST_TOKEN`, f.once("--max-interruptions=1")...).End())
	assert.Zero(t, f.shell("exit 1", f.once()...).End())
}

func TestJobSaysThatItLostItsLock(t *testing.T) {
	f := newFleet(t)
	p := f.shell(`"$SELF" unlock "$HOLDFAST_NAME" --token $HOLDFAST_TOKEN; exit 3`, f.once("--max-interruptions=1")...)
	p.End()
	assert.Regexp(t, `lost its lock: the outcome of .* is not recorded.*exit code 3`, p.Err.String())
	assert.NotContains(t, p.Err.String(), "is blocked")
}

func TestJobAtMostOnceIsNotRepeated(t *testing.T) {
	f := newFleet(t)
	p := f.shell(blocks, f.once("--at-most-once")...)
	p.next()
	assert.Zero(t, f.shell("exit 1", f.once()...).End(), "another replica is running it")
	p.Signal(syscall.SIGTERM)
	assert.Equal(t, 143, p.End())
	assert.Equal(t, 1, f.shell("exit 7", f.once()...).End())
	assert.Equal(t, job.Dead, f.status().State)
}

func TestJobIsInUTCByDefaultAndEndsByASignalWhileIdle(t *testing.T) {
	f := newFleet(t)
	cron := f.due.Format("4 15 2 1 *")
	p := f.shell("true", "--cron", cron)
	require.Eventually(t, func() bool { return f.status().State == job.Scheduled }, soon, tick)
	p.Signal(syscall.SIGUSR1)
	look := f.shell("exit 1", "--once", "--cron", cron)
	assert.Equal(t, 64, look.End())
	assert.Contains(t, look.Err.String(), "--once needs --tz")
	p.Signal(syscall.SIGTERM)
	assert.Equal(t, 143, p.End())
	assert.Equal(t, cron+" (UTC)", f.status().Schedule)
}

func TestJobStaysAndRepeatsARunThatLostItsLock(t *testing.T) {
	f := newFleet(t)
	p := f.shell(blocks, often, "--ttl=4s")
	due := strings.TrimSuffix(p.next(), " 1")
	require.NoError(t, f.store.Break(t.Context(), f.name.String(), f.status().Runs[0].Token))
	assert.Equal(t, due+" 2", p.next())
}

func TestJobExitCodes(t *testing.T) {
	for script, code := range map[string]int{
		`"$SELF" unlock "$HOLDFAST_NAME" --token $HOLDFAST_TOKEN`: 79,
		`"$SELF" job --now "$HOLDFAST_NAME" -- true`:              64,
		`kill -KILL $$`: 137,
	} {
		t.Run(fmt.Sprint(code), func(t *testing.T) {
			f := newFleet(t)
			assert.Equal(t, code, f.shell(script, f.once()...).End())
			assert.Equal(t, code, f.shell(script, "--now").End())
			assert.True(t, f.status().Runs[0].Manual)
		})
	}
}

func TestJobRecordsWhyItsCommandCannotBeStarted(t *testing.T) {
	f := newFleet(t)
	path := filepath.Join(t.TempDir(), "report\x1b[2J")
	assert.Equal(t, 127, f.start([]string{"--", path}, often).End())
	assert.Empty(t, f.status().State)

	require.NoError(t, os.WriteFile(path, []byte("#!/no/such/interpreter\n"), 0o700))
	p := f.start([]string{"--", path}, f.once()...)
	assert.Equal(t, 126, p.End())
	assert.Contains(t, p.Err.String(), `report\x1b[2J`)
	assert.Contains(t, f.status().Runs[0].Error, path)
}

func TestJobStaysAfterFailuresAndLeaksNothing(t *testing.T) {
	f := newFleet(t)
	p := f.shell("echo $HOLDFAST_HELD; exit 1", often)
	var open []int
	for range 15 {
		require.Equal(t, 1, strings.Count(p.next(), "="), "locks in HOLDFAST_HELD")
		if runtime.GOOS == "linux" {
			files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.Cmd.Process.Pid))
			require.NoError(t, err)
			open = append(open, len(files))
		}
	}
	if open != nil { // The margin is for the descriptors of a run in progress.
		assert.Less(t, slices.Min(open[12:]), slices.Max(open[:2])+8, "open descriptors: %v", open)
	}
}

func TestJobHasZonesBuiltIn(t *testing.T) {
	t.Parallel()
	out, err := exec.Command("go", "list", "-f", "{{.Imports}}").Output()
	require.NoError(t, err)
	assert.Contains(t, string(out), "time/tzdata")
}

// The command is terminated before its lease ends, and Redis is back in time to record that.
func TestJobTerminatedInAnOutageCountsAsInterrupted(t *testing.T) {
	f := newFleet(t)
	link := redistest.NewProxy(t, redistest.Shared(t).Addr())
	p := f.shell("trap 'echo terminated; exit 0' TERM; "+blocks, f.once("--ttl=4s", "--store", link.Addr())...)
	p.next()
	link.Stall()
	// On a busy machine the command may be killed before it prints, so the outage has an end of its own.
	defer time.AfterFunc(5*time.Second, link.Pass).Stop()
	p.next()
	link.Pass()
	assert.Equal(t, 79, p.End())
	require.Eventually(t, func() bool { return !held(t, redistest.Shared(t).Client(t), f.name.String()) }, soon, 50*tick)
	assert.Equal(t, 2, f.shell("exit $HOLDFAST_ATTEMPT", f.once()...).End())
}
