package look

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

// jobStore is a store with hourly jobs, in virtual time.
type jobStore struct {
	t     *testing.T
	store *memstore.Store
	locks *guard.Guard
}

func withJobs(t *testing.T, test func(*testing.T, jobStore)) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		locks, err := guard.New(store, guard.Label("pod-1"))
		require.NoError(t, err)
		test(t, jobStore{t, store, locks})
	})
}

// runDue lets what is due take three seconds and end with result.
func (s jobStore) runDue(name string, result error, opts ...job.Option) {
	_, err := job.RunDue(s.t.Context(), s.locks.Name(name), job.Every(time.Hour), func(context.Context, time.Time) error {
		time.Sleep(3 * time.Second)
		return result
	}, opts...)
	assert.ErrorIs(s.t, err, result)
}

// exits checks the exit code of a command line, and returns its output and error text.
func (s jobStore) exits(want int, line string) string {
	s.t.Helper()
	var out strings.Builder
	args := strings.Fields(line)
	c := &command{verb: args[0], out: &out, hints: io.Discard}
	require.NoError(s.t, c.parse(args[1:]))
	require.NoError(s.t, c.use(s.store))
	code, err := verbs[c.verb](c, s.t.Context())
	assert.Equal(s.t, want, code, line)
	if want == 0 {
		require.NoError(s.t, err)
		return out.String()
	}
	return fmt.Sprint(&out, err)
}

func TestJobsAreListedCheckedAndForgotten(t *testing.T) {
	withJobs(t, func(t *testing.T, s jobStore) {
		next := time.Now().Add(time.Hour).Format("2006-01-02 15:04:05 MST")
		s.runDue("good", nil)
		assert.Equal(t, "JOB STATE LAST RUN WHERE TOOK OUTCOME NEXT RUN SCHEDULE good succeeded 3 s ago pod-1 3 s succeeded "+next+" @every 1h0m0s",
			strings.Join(strings.Fields(s.exits(0, "jobs --check")), " "))
		s.runDue("a/b{c}", errors.New("disk full"))
		s.exits(0, "jobs")
		assert.Contains(t, s.exits(1, "jobs --check"), "not healthy: a%2Fb%7Bc%7D (failed)")
		s.exits(0, "jobs --check good")
		s.exits(0, "jobs --check g*")
		for _, absent := range []string{"--check typo", "--check typo*", "--check \xff*", "--forget typo", "--forget *"} {
			assert.Contains(t, s.exits(1, "jobs "+absent), "has a record")
		}
		s.exits(0, "jobs --forget a%2Fb{c}")
		s.exits(0, "jobs --check")

		time.Sleep(2 * time.Hour)
		assert.Contains(t, s.exits(1, "jobs --check"), "good (overdue)")
		s.exits(0, "jobs --forget good")
		assert.Contains(t, s.exits(1, "jobs --check"), "no job has a record")
		s.exits(0, "jobs")
	})
}

func TestShowHasTheHistoryOfAJobWithoutControlCharacters(t *testing.T) {
	withJobs(t, func(t *testing.T, s jobStore) {
		const raw = "disk\t\n\x1b[2Jfull\u202e\u009b"
		go s.runDue("report", errors.New(raw), job.Retry(retry.Constant(time.Minute).Attempts(2)))
		time.Sleep(10 * time.Second)
		assert.Contains(t, s.exits(0, "jobs"), "(retry)")
		time.Sleep(210 * time.Minute)
		s.runDue("report", nil, job.CatchUp(time.Minute))
		shown := s.exits(0, "show report")
		assert.Regexp(t, `OUTCOME\n.* - +- +- +- +missed 3 runs since .*\n.* 2 +3 h 29 min ago +pod-1 +3 s +failed.*\n.* 1 +3 h 30 min ago .*\n$`, shown)
		assert.Contains(t, shown, `failed: disk\t\n\x1b[2Jfull\u202e\u009b`)

		line := s.exits(0, "jobs --json")
		assert.Regexp(t, `^[ -~]+\n$`, line)
		var info job.Info
		require.NoError(t, json.Unmarshal([]byte(line), &info))
		assert.Equal(t, raw, info.Runs[1].Error)
		assert.Contains(t, s.exits(0, "show --json report"), `"job":`+strings.TrimSpace(line))
	})
}

func TestARunIsShownAsDeadOnceItsLockIsGone(t *testing.T) {
	withJobs(t, func(t *testing.T, s jobStore) {
		err := job.RunNow(t.Context(), s.locks.Name("report"), func(ctx context.Context, _ time.Time) error {
			s.exits(75, "jobs --forget report")
			assert.Contains(t, s.exits(0, "ls"), "running on pod-1")
			assert.Regexp(t, "manual .* 5 s so far +running", s.exits(0, "show report"))
			assert.NoError(t, s.store.Break(ctx, "report", fence.From(ctx)))
			assert.Contains(t, s.exits(0, "show --json report"), `"last_run":{"state":"dead"`)
			assert.Contains(t, s.exits(1, "jobs --check"), "report (dead)")
			return nil
		})
		assert.ErrorIs(t, err, guard.ErrLost)
	})
}

func TestAJobIsPausedAndResumed(t *testing.T) {
	withJobs(t, func(t *testing.T, s jobStore) {
		go s.runDue("report", nil)
		synctest.Wait()
		s.exits(75, "jobs --pause --wait 1s report")
		assert.Contains(t, s.exits(0, "jobs --pause --label ann report"), "report is paused by ann since ")
		time.Sleep(2 * time.Hour)
		s.runDue("report", nil)
		assert.Regexp(t, `report +paused .* succeeded +paused by ann`, s.exits(0, "jobs --check"))
		assert.Contains(t, s.exits(0, "show report"), "paused 2 runs since")
		assert.Contains(t, s.exits(0, "jobs --json report"), `"paused_by":"ann","paused_at":"2000-01-01T00:00:03Z"`)
		assert.Contains(t, s.exits(0, "jobs --resume --json report"), `"state":"succeeded","schedule"`)
		assert.Contains(t, s.exits(0, "jobs --pause report"), whoAmI())
		for _, absent := range []string{"--pause typo", "--resume typo", "--pause *"} {
			s.exits(1, "jobs "+absent)
		}
	})
}

func TestAShortPauseDoesNotHideThatAJobWasOverdue(t *testing.T) {
	withJobs(t, func(t *testing.T, s jobStore) {
		s.runDue("report", nil)
		time.Sleep(3 * time.Hour)
		s.exits(0, "jobs --pause report")
		s.exits(0, "jobs --resume report")
		assert.Contains(t, s.exits(1, "jobs --check"), "report (missed)")
	})
}

func TestJobsRefusesFlagsThatDoNotGoTogether(t *testing.T) {
	for flags, says := range map[string]string{
		"--pause --resume a":   "--pause and --resume exclude each other",
		"--check --forget a":   "--check and --forget exclude each other",
		"--resume --label b a": "--label needs --pause",
		"--wait 1s":            "--wait needs",
		"--pause --wait -1s a": "0 or more",
		"--pause":              "name of the lock is missing",
	} {
		assert.ErrorContains(t, (&command{verb: "jobs"}).parse(strings.Fields(flags)), says)
	}
}
