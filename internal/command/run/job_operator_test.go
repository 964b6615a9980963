//go:build unix

package run_test

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/job"
)

func TestJobRepeatKeepsTheDueTime(t *testing.T) {
	f := newFleet(t)
	const prints = "echo $HOLDFAST_DUE $HOLDFAST_ATTEMPT"
	due := f.due.Format(time.RFC3339)
	assert.Equal(t, 64, f.shell(prints, "--repeat").End())
	assert.Equal(t, 3, f.shell("exit 3", f.once()...).End())
	assert.Equal(t, 4, f.shell("exit 4", "--repeat").End())

	p := f.shell(prints, "--repeat")
	assert.Equal(t, due+" 3", p.next())
	assert.Zero(t, p.End())
	assert.Contains(t, p.Err.String(), "due at "+due)
	assert.Equal(t, job.Succeeded, f.status().State)

	assert.Equal(t, 64, f.shell(prints, "--repeat").End())
	assert.Equal(t, 64, f.shell(prints, "--repeat", "--due", f.due.Add(time.Minute).Format(time.RFC3339)).End())
	assert.Equal(t, due+" 4", f.shell(prints, "--repeat", "--due", f.due.UTC().Format(time.RFC3339)).next())
}

// manifestFlags returns the flags of the manual's CronJob, for a job that was due two hours ago.
// Only the store and the lengths of the waits differ.
func manifestFlags(t *testing.T) []string {
	t.Helper()
	manual, err := os.ReadFile("../../../docs/command.md")
	require.NoError(t, err)
	found := regexp.MustCompile(`args: (\[[^]]+])`).FindSubmatch(manual)
	require.NotNil(t, found)
	var args []string
	require.NoError(t, json.Unmarshal(found[1], &args))
	require.Equal(t, "job", args[0])
	flags := args[1 : slices.Index(args, "--")-1]
	store := slices.Index(flags, "--store")
	due := time.Now().UTC().Add(-2 * time.Hour)
	return append(slices.Delete(flags, store, store+2), "--cron", due.Format("4 15 * * *"), "--tz=UTC", "--retry-delay=2s", "--ttl=4s")
}

// With KillMode=mixed, systemd sends TERM to holdfast alone.
func TestStoppingTheManualsSystemdUnitLeavesTheRunToAnotherMachine(t *testing.T) {
	f := newFleet(t)
	manual, err := os.ReadFile("../../../docs/production.md")
	require.NoError(t, err)
	require.Contains(t, string(manual), "\nKillMode=mixed\n")
	found := regexp.MustCompile(`\nExecStart=/\S+/holdfast job --cron '([^']+)' (.*) \S+ -- /`).FindStringSubmatch(string(manual))
	require.NotNil(t, found)
	flags := slices.Concat([]string{"--cron", found[1]}, strings.Fields(found[2]), []string{often})

	first := f.shell(blocks, flags...)
	due := strings.TrimSuffix(first.next(), " 1")
	second := f.shell(blocks, flags...)
	first.Signal(syscall.SIGTERM)
	assert.Equal(t, 128+int(syscall.SIGTERM), first.End())
	assert.Equal(t, due+" 2", second.next())
	second.Signal(syscall.SIGTERM)
	second.End()
}

func TestTheManualsCronJobReportsOnlyFinishedWorkAsDone(t *testing.T) {
	t.Run("a run that has failed for good", func(t *testing.T) {
		f, flags := newFleet(t), manifestFlags(t)
		assert.Equal(t, 3, f.shell("exit $HOLDFAST_ATTEMPT", flags...).End())
		next := f.shell("echo ran", flags...)
		assert.Equal(t, 1, next.End())
		assert.Empty(t, next.next())
		assert.Contains(t, next.Err.String(), "is failed: exit code 3")

		assert.Zero(t, f.shell("true", "--repeat").End())
		assert.Zero(t, f.shell("exit 1", flags...).End())
	})
	t.Run("a pod that is evicted before its retry", func(t *testing.T) {
		f, flags := newFleet(t), manifestFlags(t)
		first := f.shell("exit 3", append(slices.Clone(flags), "--retry-delay=8s")...)
		require.Eventually(t, func() bool { return !f.status().RetryAt.IsZero() }, soon, tick)
		first.Signal(syscall.SIGTERM)
		assert.NotZero(t, first.End())
		next := f.shell("echo $HOLDFAST_ATTEMPT", flags...)
		assert.Equal(t, "2", next.next())
		assert.Zero(t, next.End())
	})
	t.Run("a pod that is killed as its run begins", func(t *testing.T) {
		f, flags := newFleet(t), manifestFlags(t)
		assert.NotZero(t, f.shell("kill -KILL $PPID", flags...).End())
		next := f.shell("echo $HOLDFAST_ATTEMPT", flags...)
		assert.Equal(t, "2", next.next())
		assert.Zero(t, next.End())
	})
}

func TestRequireSuccessTakesASuccessByHandAfterItsOwnFailure(t *testing.T) {
	f := newFleet(t)
	pod := f.shell("exit 3", f.once("--require-success", "--retry=1", "--retry-delay=1h")...)
	require.Eventually(t, func() bool { return !f.status().RetryAt.IsZero() }, soon, tick)
	require.Zero(t, f.shell("true", "--repeat").End())
	assert.Zero(t, pod.End())
}

func TestAJobThatPausesItselfDoesNotWaitForItself(t *testing.T) {
	f := newFleet(t)
	p := f.shell(`"$SELF" jobs --pause "$HOLDFAST_NAME"`, f.once()...)
	assert.Equal(t, 64, p.End())
	assert.Contains(t, p.Err.String(), "would wait for itself")
}

func TestJobRefusesALineThatLinuxReadsDifferently(t *testing.T) {
	p := newFleet(t).shell("true", "--once", "--tz=UTC", "--cron=0 3 */2 * 1")
	assert.Equal(t, 64, p.End())
	assert.Contains(t, p.Err.String(), `write "0 3 1-31/2 * 1"`)
}

// An exit code may mean anything, so that of an inner holdfast does not count as an interruption.
func TestOnlyRetryRepeatsAChildThatExitsLikeAnInnerRun(t *testing.T) {
	for script, code := range map[string]int{"exit 69": 69, "exit 79": 79} {
		script = `[ "$HOLDFAST_ATTEMPT" = 2 ] || ` + script
		t.Run("by default", func(t *testing.T) {
			f := newFleet(t)
			assert.Equal(t, code, f.shell(script, f.once()...).End())
			assert.Equal(t, 1, f.shell(script, f.once()...).End())
			assert.Equal(t, job.Failed, f.status().State)
		})
		t.Run("with a retry", func(t *testing.T) {
			f := newFleet(t)
			assert.Zero(t, f.shell(script, f.once("--retry=1", "--retry-delay=100ms")...).End())
			assert.Equal(t, job.Succeeded, f.status().State)
		})
	}
}
