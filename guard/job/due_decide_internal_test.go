package job

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

const dueTTL = 20 * time.Second

// dueAfter returns the facts of a call for noon, whose check has ended d later by both clocks.
func dueAfter(d time.Duration, res result, changes ...func(*dueFacts)) dueFacts {
	f := dueFacts{checkFacts: after(d, res), target: noon(0), ttl: dueTTL, readAt: noon(d), localNow: noon(d)}
	for _, change := range changes {
		change(&f)
	}
	return f
}

// These change the facts of dueAfter.

func callerLeft(f *dueFacts)  { f.callerLeft = true }
func hasRunError(f *dueFacts) { f.hasRunError = true }
func ownAttempt(f *dueFacts)  { f.isOwnAttempt = true }

func target(d time.Duration) func(*dueFacts) { return func(f *dueFacts) { f.target = noon(d) } }

// dueRow is a case of decideDue. The call has begun at noon, has polled once, and has seen the lease of runToken with 10 s left.
type dueRow struct {
	name           string
	facts          dueFacts
	requireSuccess bool
	next           dueStep
	pause          time.Duration
}

func rowsOfCompleteChecks(t *testing.T) []dueRow {
	t.Helper()
	failed := func(changes ...func(*record)) result { return result{record: servedRecord(t, runs.Failed, changes...)} }
	return []dueRow{
		{name: "the schedule is not recorded", facts: dueAfter(0, failed(withoutCursor)), next: dueSleeps},
		{name: "the target is still to come", facts: dueAfter(time.Hour-time.Second, failed(), target(time.Hour)), next: dueSleeps, pause: time.Second},
		{name: "nothing is open", facts: dueAfter(0, failed()), next: dueIsSettled},
		{name: "nothing is open, and the caller has left", facts: dueAfter(0, failed(), callerLeft), next: dueIsSettled},
		{name: "an interrupted run is left to a later call", facts: dueAfter(0, failed(attemptedOpen)), next: dueIsSettled},
		{name: "a retry soon", facts: dueAfter(0, failed(retryAt(time.Second))), next: dueSleeps, pause: time.Second},
		{name: "a repeat soon", facts: dueAfter(0, failed(repeatAt(time.Second))), next: dueSleeps, pause: time.Second},
		{name: "a retry before the next due time", facts: dueAfter(0, failed(retryAt(time.Hour-1))), next: dueSleeps, pause: maxPoll},
		{name: "a retry at the next due time", facts: dueAfter(0, failed(retryAt(time.Hour))), next: dueIsSettled},
		{name: "a retry in a pause", facts: dueAfter(0, failed(retryAt(time.Second), pausedSinceNoon)), next: dueIsSettled},
		{name: "a retry of a later due time", facts: dueAfter(0, failed(retryAt(time.Second)), target(-1)), next: dueSleeps, pause: time.Second},
		{name: "success needs no later due time", facts: dueAfter(0, failed(retryAt(time.Second)), target(-1)), requireSuccess: true, next: dueIsSettled},
		{name: "success needs the retry", facts: dueAfter(0, failed(retryAt(time.Second))), requireSuccess: true, next: dueSleeps, pause: time.Second},
	}
}

func rowsOfRunsInProgress(t *testing.T) []dueRow {
	t.Helper()
	running := func(left time.Duration, changes ...func(*record)) result {
		return result{err: heldFor(left), record: servedRecord(t, runs.Running, changes...)}
	}
	renewed, ofAnother := running(10*time.Second+1), running(time.Minute, func(r *record) { r.Runs[0].Token++ })
	awaits := func(name string, f dueFacts, requireSuccess bool) dueRow {
		return dueRow{name: name, facts: f, requireSuccess: requireSuccess, next: dueAwaitsRun, pause: 2 * minPoll}
	}
	return []dueRow{
		{name: "a renewed lease", facts: dueAfter(0, renewed), next: dueIsLeftToRunner},
		{name: "the caller has left during a run", facts: dueAfter(0, renewed, callerLeft), next: dueFails},
		awaits("a lease that was not renewed", dueAfter(0, running(10*time.Second)), false),
		{name: "a lease without a known end, for long", facts: dueAfter(10*time.Minute, running(0)), next: dueAwaitsRun, pause: minPoll},
		awaits("the lease of another holder", dueAfter(0, ofAnother), false),
		awaits("a manual run", dueAfter(0, running(time.Minute, manualRun)), false),
		awaits("the call's own lease", dueAfter(0, renewed, ownAttempt), false),

		{name: "a run of a later due time", facts: dueAfter(0, renewed, target(-1)), requireSuccess: true, next: dueIsOvertaken},
		awaits("a run of a later due time may be dead", dueAfter(0, running(time.Second), target(-1)), false),
		awaits("success needs the outcome", dueAfter(0, renewed), true),
		awaits("a manual run overtakes nothing", dueAfter(0, running(time.Second, manualRun), target(-1)), true),
		awaits("a run overtakes no unrecorded schedule", dueAfter(0, running(time.Second, withoutCursor), target(-1)), true),
		awaits("a run overtakes no waiting due time", dueAfter(0, running(time.Second, func(r *record) { r.Job.Cursors[0].After = noon(-2 * time.Hour) }), target(-1)), true),
	}
}

func rowsOfErrors(t *testing.T) []dueRow {
	t.Helper()
	cancelled, unreachable := result{err: context.Canceled}, result{err: guard.ErrUnavailable}
	unsaved := result{ran: true, err: guard.ErrLost}
	held := result{err: heldFor(time.Minute), record: servedRecord(t, runs.Succeeded)}
	return []dueRow{
		{name: "the caller has left after a failure", facts: dueAfter(0, cancelled, callerLeft, hasRunError), next: dueKeepsRunError},
		{name: "the caller has left with a failure unsaved", facts: dueAfter(0, unsaved, callerLeft, hasRunError), next: dueFails},
		{name: "the caller has left", facts: dueAfter(0, cancelled, callerLeft), next: dueFails},
		{name: "an incurable error", facts: dueAfter(0, result{err: guard.ErrUnsupported}, hasRunError), next: dueFails},
		{name: "a record from the future", facts: dueAfter(0, result{err: errFuture}), next: dueFails},
		{name: "an unsaved outcome", facts: dueAfter(time.Hour, unsaved), next: dueSavesOutcome},
		{name: "unreachable", facts: dueAfter(outageLimit-1, unreachable), next: duePolls, pause: 2 * minPoll},
		{name: "unreachable for too long", facts: dueAfter(outageLimit, unreachable), next: dueTimesOut},
		{name: "held without a run", facts: dueAfter(outageLimit+dueTTL-1, held), next: duePolls, pause: 2 * minPoll},
		{name: "held without a run for too long", facts: dueAfter(outageLimit+dueTTL, held), next: dueTimesOut},
	}
}

func TestEachCheckOfRunDueGetsItsDecision(t *testing.T) {
	t.Parallel()
	past := dueWait{progress: noon(0), poll: minPoll, watched: watchedLease{token: runToken, expiry: noon(10 * time.Second)}}
	reached := map[dueStep]bool{}
	for _, rows := range [][]dueRow{rowsOfCompleteChecks(t), rowsOfRunsInProgress(t), rowsOfErrors(t)} {
		for _, row := range rows {
			p := hourly(t, callerRunDue)
			p.requireSuccess = row.requireSuccess
			next, pause := p.decideDue(row.facts, past)
			assert.Equal(t, row.next, next, row.name)
			assert.Equal(t, row.pause, pause, row.name)
			reached[next] = true
		}
	}
	assert.Len(t, reached, int(duePolls)+1, "each step needs a row")
}

func TestEachStepOfRunDueLeavesItsHistory(t *testing.T) {
	t.Parallel()
	held := heldFor(10 * time.Second)
	held.Skew = 3 * time.Second
	f := dueAfter(time.Minute, result{err: held, record: servedRecord(t, runs.Running)})
	firstSeen := watchedLease{token: runToken, expiry: noon(time.Minute + 15*time.Second)}
	same, other := watchedLease{token: runToken, expiry: noon(0)}, watchedLease{token: runToken + 1, expiry: noon(0)}
	for _, row := range []struct {
		name    string
		step    dueStep
		pause   time.Duration
		watched watchedLease
		want    dueWait
	}{
		{name: "a sleep is progress", step: dueSleeps, pause: time.Minute, want: dueWait{progress: noon(2 * time.Minute), poll: minPoll}},
		{name: "an overdue check", step: dueSleeps, pause: -time.Minute, want: dueWait{progress: noon(time.Minute), poll: minPoll}},
		{name: "a poll is no progress", step: duePolls, pause: time.Second, want: dueWait{progress: noon(0), poll: time.Second}},
		{name: "the first lease", step: dueAwaitsRun, want: dueWait{progress: noon(time.Minute), watched: firstSeen}},
		{name: "the same lease", step: dueAwaitsRun, watched: same, want: dueWait{progress: noon(time.Minute), watched: same}},
		{name: "a new lease", step: dueAwaitsRun, watched: other, want: dueWait{progress: noon(time.Minute), watched: firstSeen}},
	} {
		past := dueWait{progress: noon(0), poll: minPoll, watched: row.watched}
		assert.Equal(t, row.want, past.after(row.step, row.pause, f), row.name)
	}
}

func TestACallerThatIsALittleEarlyIntendsTheNextDueTime(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name                string
		called, local, want time.Duration
	}{
		{name: "late", called: time.Second, local: time.Second, want: time.Second},
		{name: "a little early", called: -maxEarly, local: -maxEarly, want: 0},
		{name: "too early", called: -maxEarly - 1, local: -1, want: -maxEarly - 1},
		{name: "on time by its own clock", called: -maxSkew, local: 0, want: 0},
		{name: "its own clock is too far ahead", called: -maxSkew - 1, local: 0, want: -maxSkew - 1},
	} {
		assert.Equal(t, noon(row.want), hourly(t, callerRunDue).intendedTime(noon(row.called), noon(row.local)), row.name)
	}
}
