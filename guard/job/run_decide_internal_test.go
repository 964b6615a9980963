package job

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

func TestEachCheckOfRunGetsItsDecision(t *testing.T) {
	t.Parallel()
	const justBeforeNext = time.Hour - time.Millisecond
	idle := result{idle: idleUntil{isIdle: true, wake: noon(time.Hour)}}
	held, unreachable, postponed := result{err: heldFor(time.Minute)}, result{err: guard.ErrUnavailable}, result{postponed: true}
	ran := result{ran: true, record: servedRecord(t, runs.Succeeded)}
	interrupted := result{ran: true, runErr: guard.ErrLost, record: servedRecord(t, runs.Dead, attemptedOpen)}
	reached := map[runStep]bool{}
	for _, row := range []struct {
		name          string
		check         checkFacts
		poll, backlog time.Duration
		next          runStep
		pause         time.Duration
	}{
		{name: "the caller has left", check: checkFacts{result: idle, callerLeft: true}, next: runEnds},
		{name: "an incurable error", check: after(0, result{err: guard.ErrUnsupported}), next: runEnds},

		{name: "held", check: after(0, held), next: runPolls, pause: rereadPause},
		{name: "held again", check: after(0, held), poll: 2 * time.Second, next: runPolls, pause: 4 * time.Second},
		{name: "held, and other jobs wait", check: after(0, held), backlog: time.Second, next: runPolls, pause: 2 * time.Second},
		{name: "unreachable", check: after(0, unreachable), backlog: time.Second, next: runPolls, pause: minPoll},
		{name: "unreachable again", check: after(0, unreachable), poll: minPoll, next: runPolls, pause: 2 * minPoll},
		{name: "the lock was lost", check: after(0, result{err: guard.ErrLost}), next: runPolls, pause: minPoll},

		{name: "idle", check: after(0, idle), next: runSleeps, pause: idleCheck},
		{name: "idle before a due time", check: after(justBeforeNext, idle), next: runSleeps, pause: time.Millisecond},
		{name: "idle for ever", check: after(0, result{idle: idleUntil{isIdle: true}}), next: runSleeps, pause: idleCheck},

		{name: "postponed", check: after(0, postponed), backlog: time.Second, next: runYields, pause: 2 * time.Second},
		{name: "postponed before a due time", check: after(justBeforeNext, postponed), next: runYields, pause: time.Millisecond},

		{name: "a run was interrupted", check: after(0, interrupted), next: runContinues},
		{name: "a due time has come during a run", check: after(time.Hour, ran), next: runContinues},
		{name: "a run has ended", check: after(0, ran), backlog: time.Second, next: runRereads, pause: 2 * time.Second},
		{name: "a run has ended before a due time", check: after(justBeforeNext, ran), next: runRereads, pause: time.Millisecond},
	} {
		next, pause := hourly(t, callerRun).decideRun(runFacts{checkFacts: row.check, poll: row.poll, backlog: row.backlog})
		assert.Equal(t, row.next, next, row.name)
		assert.Equal(t, row.pause, pause, row.name)
		reached[next] = true
	}
	assert.Len(t, reached, int(runRereads)+1, "each step needs a row")
}

func TestEachCheckOfRunGetsItsTimeToReportABlockedJob(t *testing.T) {
	t.Parallel()
	began, planned, never := noon(0), noon(time.Second), time.Time{}
	unreachable := result{err: guard.ErrUnavailable}
	for _, row := range []struct {
		name           string
		check          checkFacts
		previous, want time.Time
	}{
		{"the caller has left", checkFacts{result: unreachable, callerLeft: true}, planned, never},
		{"an incurable error", after(0, result{err: guard.ErrUnsupported}), planned, never},
		{"complete", after(0, result{}), planned, never},
		{"held by a run", after(0, result{err: heldFor(0), record: servedRecord(t, runs.Running)}), planned, never},
		{"an unsaved failure", after(0, result{ran: true, runErr: errAttempt, err: guard.ErrLost}), planned, never},
		{"still blocked", after(0, result{err: errFuture}), planned, planned},
		{"an unsaved success", after(0, result{ran: true, err: guard.ErrLost}), never, began},
		{"a record from the future", after(0, result{err: errFuture}), never, began},
		{"held by something else", after(0, result{err: heldFor(0), record: servedRecord(t, runs.Succeeded)}), never, noon(outageLimit)},
		{"unreachable", after(0, unreachable), never, noon(outageLimit)},
	} {
		assert.Equal(t, row.want, reportTime(row.check, began, row.previous), row.name)
	}
}
