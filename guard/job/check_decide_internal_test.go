package job

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

func TestEachReadGetsItsDecision(t *testing.T) {
	t.Parallel()
	same, newer := guard.Version{Token: runToken, Count: 1}, guard.Version{Token: runToken, Count: 2}
	idle := idleUntil{isIdle: true, version: same, wake: noon(0)}
	for _, row := range []struct {
		name string
		idle idleUntil
		read readFacts
		next readStep
	}{
		{"not idle", idleUntil{}, readFacts{hasBacklog: true}, readDecodes},
		{"unchanged", idle, readFacts{version: same, now: noon(-1), hasBacklog: true}, readStaysIdle},
		{"unchanged, and nothing will be due", idleUntil{isIdle: true, version: same}, readFacts{version: same, now: noon(0)}, readStaysIdle},
		{"unchanged, and due", idle, readFacts{version: same, now: noon(0), hasBacklog: true}, readLocks},
		{"unchanged, but the clock was ahead", idle, readFacts{version: same, now: noon(-1), wasAhead: true}, readDecodes},
		{"changed", idle, readFacts{version: newer, now: noon(0)}, readDecodes},
		{"changed, and other jobs wait", idle, readFacts{version: newer, now: noon(0), hasBacklog: true}, readPostpones},
	} {
		assert.Equal(t, row.next, row.idle.decide(row.read), row.name)
	}
}

func TestOnlyTheRecordedCoolDownOfOncePerIsBrokenAndOnlyIfItIsInTheWay(t *testing.T) {
	t.Parallel()
	ofOncePer := servedRecord(t, runs.Succeeded, withoutCursor, func(r *record) { r.Job.Horizon = noon(0) })
	coolDown := &guard.HeldError{Token: runToken, Rests: true}
	unrecorded := &guard.HeldError{Token: runToken + 1, Rests: true}
	begins := decision{run: runs.Open{Due: noon(time.Hour)}}
	for _, row := range []struct {
		name     string
		held     *guard.HeldError
		stored   record
		decision decision
		next     coolDownStep
	}{
		{"not refused", nil, ofOncePer, begins, coolDownIsIgnored},
		{"a holder", heldFor(time.Second), ofOncePer, begins, coolDownIsIgnored},
		{"a schedule has taken over", coolDown, servedRecord(t, runs.Succeeded), begins, coolDownIsIgnored},
		{"nothing is due", coolDown, ofOncePer, decision{changed: true}, coolDownIsAwaited},
		{"a run is due", coolDown, ofOncePer, begins, coolDownIsBroken},
		{"an alert is due", coolDown, ofOncePer, decision{alerts: []runs.Run{{State: runs.Missed}}}, coolDownIsBroken},
		{"the cool-down of another run", unrecorded, ofOncePer, begins, coolDownIsIgnored},
	} {
		assert.Equal(t, row.next, decideCoolDown(row.held, row.stored, row.decision), row.name)
	}
}

func TestEachIncompleteCheckGetsItsPause(t *testing.T) {
	t.Parallel()
	unreachable := result{err: guard.ErrUnavailable}
	held := result{err: heldFor(time.Minute), record: servedRecord(t, runs.Running)}
	for _, row := range []struct {
		name           string
		facts          checkFacts
		previous, want time.Duration
	}{
		{"the first", after(0, held), 0, minPoll},
		{"a later one", after(0, held), time.Second, 2 * time.Second},
		{"the longest", after(0, held), maxPoll, maxPoll},
		{"the lease ends sooner", after(0, result{err: heldFor(time.Second)}), maxPoll, time.Second + time.Millisecond},
		{"the end of the lease is unknown", after(0, result{err: heldFor(0)}), maxPoll, minPoll},
		{"a record from the future", after(0, result{err: errFuture}), 0, time.Minute},
		{"an unreachable store", after(0, unreachable), maxPoll, time.Second},
		{"the next due time comes sooner", after(time.Hour-4*time.Second, held), maxPoll, 4 * time.Second},
		{"the store's time is unknown", checkFacts{result: unreachable, now: noon(-time.Millisecond)}, maxPoll, time.Second},
		{"a due time is about to be missed", after(2*time.Hour-4*time.Second, held), maxPoll, 2 * time.Second},
	} {
		assert.Equal(t, row.want, hourly(t, callerRun).pollAfter(row.previous, row.facts), row.name)
	}
}
