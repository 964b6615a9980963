package job

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/runs"
)

func TestEachPhaseOfAnOpenDueTimeGetsItsDecision(t *testing.T) {
	t.Parallel()
	const early, late = 5 * time.Minute, 61 * time.Minute // The next due time is between them.
	atMostOnce := []Option{AtMostOnce()}
	dead := func(changes ...func(*record)) record { return servedRecord(t, runs.Dead, changes...) }
	failed := func(changes ...func(*record)) record { return servedRecord(t, runs.Failed, changes...) }
	for _, row := range []struct {
		name     string
		stored   record
		options  []Option
		hasBegun bool // The Guard remembers a start for noon.
		now      time.Duration

		begins time.Time
		open   runs.Phase
		alert  runs.State
		wake   time.Time
	}{
		{name: "none", stored: failed(), now: early, wake: noon(time.Hour)},
		{name: "none, and a due time has come", stored: failed(), now: late, begins: noon(time.Hour), open: runs.NotBegun, wake: noon(2 * time.Hour)},

		{name: "not begun", stored: dead(notBegunOpen), now: late, begins: noon(0), open: runs.NotBegun},
		{name: "not begun, at most once", stored: dead(notBegunOpen), options: atMostOnce, now: early, begins: noon(0), open: runs.NotBegun},
		{name: "not begun in an older record", stored: dead(notBegunOpen), hasBegun: true, now: early, alert: runs.Unknown, wake: noon(time.Hour)},
		{name: "not begun before a pause", stored: dead(notBegunOpen, pausedSinceNoon), now: early, alert: runs.Missed, wake: noon(time.Hour)},
		{
			name: "not begun, and too late", stored: dead(notBegunOpen), options: []Option{CatchUp(time.Minute)}, now: early,
			alert: runs.Missed, wake: noon(time.Hour),
		},

		{name: "attempted", stored: dead(attemptedOpen), now: late, begins: noon(0), open: runs.Attempted},
		{name: "attempted, and its holder is gone", stored: servedRecord(t, runs.Running, attemptedOpen), begins: noon(0), open: runs.Attempted, alert: runs.Dead},
		{name: "attempted, at most once", stored: dead(attemptedOpen), options: atMostOnce, now: early, wake: noon(time.Hour)},
		{name: "attempted, and paused", stored: dead(attemptedOpen, pausedSinceNoon), now: early, open: runs.Attempted, wake: noon(time.Hour)},

		{name: "a repeat to come", stored: dead(repeatAt(early + 1)), now: early, open: runs.RepeatAt, wake: noon(early + 1)},
		{name: "a repeat that has come", stored: dead(repeatAt(early)), now: early, begins: noon(0), open: runs.RepeatAt},
		{name: "a repeat comes before a newer due time", stored: dead(repeatAt(2 * time.Hour)), now: late, begins: noon(0), open: runs.RepeatAt},
		{name: "a repeat, at most once", stored: dead(repeatAt(early)), options: atMostOnce, now: early, wake: noon(time.Hour)},
		{name: "a repeat outlasts a paused due time", stored: dead(repeatAt(early), pausedSinceNoon), now: late, open: runs.RepeatAt, wake: noon(2 * time.Hour)},
		{name: "a repeat in a pause", stored: dead(repeatAt(early), pausedSinceNoon), now: early, open: runs.RepeatAt, wake: noon(time.Hour)},

		{name: "a retry to come", stored: failed(retryAt(early + 1)), now: early, open: runs.RetryAt, wake: noon(early + 1)},
		{name: "a retry that has come", stored: failed(retryAt(early)), now: early, begins: noon(0), open: runs.RetryAt, wake: noon(early)},
		{name: "a newer due time ends a retry", stored: failed(retryAt(early)), now: late, begins: noon(time.Hour), open: runs.NotBegun, wake: noon(2 * time.Hour)},
		{name: "a retry, at most once", stored: failed(retryAt(early)), options: atMostOnce, now: early, wake: noon(time.Hour)},
		{name: "a retry in a pause", stored: failed(retryAt(early), pausedSinceNoon), now: early, open: runs.RetryAt, wake: noon(time.Hour)},
		{name: "a paused due time ends a retry", stored: failed(retryAt(early), pausedSinceNoon), now: late, wake: noon(2 * time.Hour)},
	} {
		for _, c := range []caller{callerRun, callerRunDue} {
			p := hourly(t, c, row.options...)
			if row.hasBegun {
				p.starts.Dues = []time.Time{noon(0)}
			}
			d := p.decide(row.stored, noon(row.now))
			assert.Equal(t, row.begins, d.run.Due, row.name)
			assert.Equal(t, row.open, d.record.Job.Open.Phase(), row.name)
			assert.Equal(t, row.alert, runs.Record{Runs: d.alerts}.Last().State, row.name)
			assert.Equal(t, row.wake, d.wake, row.name)
		}
	}
}

func TestOnlyRunDueBeginsADueTimeFromBeforeTheJobWasNew(t *testing.T) {
	t.Parallel()
	catchUp := []Option{CatchUp(10 * time.Minute)}
	for _, row := range []struct {
		name    string
		caller  caller
		options []Option
		late    time.Duration
		begins  bool
	}{
		{name: "Run", caller: callerRun, late: time.Second},
		{name: "Run with CatchUp", caller: callerRun, options: catchUp, late: time.Second},
		{name: "RunDue within a minute", caller: callerRunDue, late: time.Minute - 1, begins: true},
		{name: "RunDue after a minute", caller: callerRunDue, late: time.Minute},
		{name: "RunDue within CatchUp", caller: callerRunDue, options: catchUp, late: 10 * time.Minute, begins: true},
		{name: "RunDue after CatchUp", caller: callerRunDue, options: catchUp, late: 10*time.Minute + 1},
	} {
		p := hourly(t, row.caller, row.options...)
		p.from, p.joined = noon(row.late), false
		d := p.decide(record{Job: &runs.Job{}, blank: true}, p.from)
		assert.Equal(t, row.begins, d.begins(), row.name)
		assert.Equal(t, row.caller == callerRunDue, d.record.current().Polled, row.name)
		assert.Empty(t, d.alerts, row.name)
	}
}

func TestAJobWithoutAnOpenDueTimeNeedsNoLockBeforeTheNextOne(t *testing.T) {
	t.Parallel()
	for _, options := range [][]Option{nil, {AtMostOnce()}} {
		d := hourly(t, callerRun, options...).decide(servedRecord(t, runs.Succeeded), noon(time.Hour-1))
		assert.False(t, d.needsLock())
	}
}
