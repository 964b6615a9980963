package jobyear_test

import (
	"context"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

// This file has the incidents that change which schedules are in use, or who serves them.

// nextOfEither returns the first due time after t of any rule.
func (w *world) nextOfEither(t time.Time) time.Time {
	a, b := w.dues[0][indexAfter(w.dues[0], t)], w.dues[1][indexAfter(w.dues[1], t)]
	if b.Before(a) {
		return b
	}
	return a
}

// awkwardMoment waits for a bad time to deploy. It may leave all processes dead, so the caller has to
// start the replicas if it returns true.
func (w *world) awkwardMoment() (down bool) {
	switch w.random.IntN(6) {
	case 0: // It is some minutes after the last step.
		w.leaveGrid()
	case 1: // A run is in progress, unless its replica has a slow clock.
		w.sleepUntil(w.upcoming(1).Add(time.Second + w.random.Duration(runLength-2*time.Second)))
	case 2: // One rule has just been due, and the other may be next.
		w.sleepUntil(offGrid(w.nextOfEither(w.now())))
	case 3: // One rule is about to be due.
		w.leaveGrid()
		w.sleepUntil(offGrid(w.nextOfEither(w.now()).Add(-grid)))
	case 4:
		w.sleepUntil(offGrid(w.later()))
	default:
		w.leaveGrid()
		w.killNow()
		w.block(offGrid(w.later()))
		return true
	}
	return false
}

func (w *world) switchRule() {
	w.current = 1 - w.current
	w.startAll()
}

func (w *world) change() {
	w.awkwardMoment()
	w.switchRule()
}

func (w *world) changeSideBySide() {
	w.leaveGrid()
	w.current = 1 - w.current
	for i, slot := range w.random.Perm(replicas) {
		if i == 2 {
			w.sleepUntil(offGrid(w.later()))
		}
		w.start(slot)
	}
}

func (w *world) changeAfterDowntime() {
	w.killAll()
	w.block(offGrid(w.later()))
	w.switchRule()
}

// rollback takes a change back, and sometimes deploys it once more.
func (w *world) rollback() {
	w.change()
	for range 1 + w.random.IntN(2) {
		if w.random.IntN(3) == 0 {
			time.Sleep(time.Second + w.random.Duration(2*time.Minute))
			w.switchRule()
		} else {
			w.change()
		}
	}
}

// rollbackAcrossDueTime has the other rule for a quarter of an hour, in which the current one is due.
func (w *world) rollbackAcrossDueTime() {
	w.leaveGrid()
	w.sleepUntil(offGrid(w.upcoming(1).Add(-grid)))
	w.switchRule()
	time.Sleep(grid)
	w.switchRule()
}

// canary runs the other rule on a fourth replica, and then removes it or rolls it out.
func (w *world) canary() {
	if w.awkwardMoment() {
		w.startAll()
	}
	w.startWith(canarySlot, 1-w.current)
	time.Sleep(time.Second)
	down := w.awkwardMoment()
	if w.random.IntN(3) == 0 {
		w.switchRule()
	} else if down {
		w.startAll()
	}
	w.remove(canarySlot)
}

// abortCanaryAndStop leaves the rarer rule as the one deployed last, and then nobody serves the job.
func (w *world) abortCanaryAndStop() {
	w.leaveGrid()
	if len(w.dues[w.current]) < len(w.dues[1-w.current]) {
		w.switchRule()
		w.sleepUntil(offGrid(w.upcoming(1)))
	}
	w.startWith(canarySlot, 1-w.current)
	time.Sleep(time.Minute)
	w.remove(canarySlot)
	if w.random.IntN(3) == 0 {
		w.sleepUntil(offGrid(w.later()))
	}
	w.killNow()
	w.block(offGrid(w.upcoming(1 + w.random.IntN(3))))
	w.startAll()
}

// switchToRunDue lasts until an incident needs replicas with a memory, so the others also meet RunDue.
func (w *world) switchToRunDue() {
	w.leaveGrid()
	w.setPolled(true)
	[]func(){w.change, w.rollback, w.canary}[w.random.IntN(3)]()
}

// moveFromOncePer hands the name to OncePer for one run, which is on time, a little early or at any
// time. The replicas start during its cool-down or after it, but before its record expires.
func (w *world) moveFromOncePer() {
	w.leaveGrid()
	w.removeAll()
	w.lose(func() { require.NoError(w, job.Forget(w.Context(), w.operator)) })

	dues, due := w.dues[w.current], w.upcoming(1)
	period, left := shortestGap(dues), due.Sub(w.now())
	early := []time.Duration{0, left / 20, w.random.Duration(left - time.Minute)}
	w.sleepUntil(due.Add(-early[w.random.IntN(len(early))]))
	began := w.now()
	w.note("OncePer runs with a period of %v", period)
	ran, err := guard.OncePer(w.Context(), w.operator, period, func(context.Context) error { return nil })
	require.NoError(w, err)
	require.True(w, ran)

	w.sleepUntil(offGrid(began.Add(w.random.Duration(2 * period))))
	w.startAll()
	w.uses[len(w.uses)-1].from = began.Add(10 * time.Second) // A call that early was meant for the due time.
	move := span{began, slices.MaxFunc([]time.Time{w.now(), began.Add(period / 10 * 9)}, time.Time.Compare)}
	w.moves, w.blocked = append(w.moves, move), append(w.blocked, move)
	w.sleepUntil(move.to)
}

func shortestGap(dues []time.Time) time.Duration {
	gap := dues[1].Sub(dues[0])
	for i := range dues[1:] {
		gap = min(gap, dues[i+1].Sub(dues[i]))
	}
	return gap
}
