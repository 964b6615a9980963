package job

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// The tables of the decisions describe an hourly job whose latest due time is noon.

const runToken fence.Token = 7

var errAttempt = errors.New("the attempt has failed")

// noon returns the time d after that due time.
func noon(d time.Duration) time.Time { return time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC).Add(d) }

// hourly returns the policy of a replica that was started in the morning.
func hourly(t *testing.T, c caller, opts ...Option) policy {
	t.Helper()
	schedule, err := newCalendar(Every(time.Hour))
	require.NoError(t, err)
	p := policy{caller: c, calendar: schedule, from: noon(-3 * time.Hour), joined: true}
	require.NoError(t, p.apply(opts))
	return p
}

// servedRecord returns a record whose cursor has passed noon, and whose last attempt is of that due time.
func servedRecord(t *testing.T, state runs.State, changes ...func(*record)) record {
	t.Helper()
	schedule := hourly(t, callerRun).calendar
	rec := record{
		Format: 1,
		Runs:   []runs.Run{{State: state, Token: runToken, Due: noon(0), Began: noon(0), Attempt: 1}},
		Job: &runs.Job{
			Cursors: []runs.Cursor{{ID: schedule.id, Text: schedule.text, After: noon(0), Next: noon(time.Hour)}},
			Since:   noon(-3 * time.Hour),
		}}
	for _, change := range changes {
		change(&rec)
	}
	return rec
}

// These change a servedRecord.

func notBegunOpen(r *record) { r.Runs, r.Job.Open = nil, runs.Open{Due: noon(0), Began: noon(0)} }

func attemptedOpen(r *record) { r.Job.Open = runs.Open{Due: noon(0), Began: noon(0), Attempts: 1} }

func repeatAt(d time.Duration) func(*record) {
	return func(r *record) {
		r.Job.Open = runs.Open{Due: noon(0), Began: noon(0), Attempts: 1, At: noon(d), Repeat: true}
	}
}

func retryAt(d time.Duration) func(*record) {
	return func(r *record) {
		r.Job.Open = runs.Open{Due: noon(0), Began: noon(0), Attempts: 1, At: noon(d), Failures: 1}
	}
}

func pausedSinceNoon(r *record) { r.Job.Pause.At = noon(time.Second) }

func manualRun(r *record) { r.Runs[0].Manual = true }

func withoutCursor(r *record) { r.Job.Cursors = nil }

// heldFor returns the refusal of a lock whose holder is the last attempt of a servedRecord.
func heldFor(left time.Duration) *guard.HeldError {
	return &guard.HeldError{Token: runToken, RetryIn: left}
}

// after returns the facts of a check that has ended d after noon.
func after(d time.Duration, res result) checkFacts {
	return checkFacts{result: res, hasRead: true, now: noon(d)}
}
