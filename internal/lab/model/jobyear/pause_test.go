package jobyear_test

import (
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/job"
)

// pause stops the job while something happens, and resumes it up to three due times later.
func (w *world) pause(meanwhile func()) {
	asked := w.now()
	require.NoError(w, job.Pause(w.Context(), w.operator))
	began := w.now()
	w.note("paused")
	meanwhile()
	w.sleepUntil(offGrid(w.later()))
	w.observe()
	require.NoError(w, job.Resume(w.Context(), w.operator))
	w.note("resumed")
	w.pauses, w.blocked = append(w.pauses, span{began, w.now()}), append(w.blocked, span{asked, w.now()})
	for _, p := range w.processes[:replicas] {
		if p.dead.Load() || w.polled { // A caller of RunDue would not look before its next due time.
			w.start(p.slot)
		}
	}
}

func (w *world) pauseAWhile() {
	if w.random.IntN(2) == 0 {
		w.midRun()
	} else {
		w.leaveGrid()
	}
	w.pause([]func(){func() {}, w.killNow, w.changeInPause}[w.random.IntN(3)])
}

func (w *world) changeInPause() {
	w.sleepUntil(offGrid(w.later()))
	w.switchRule()
}

func (w *world) pauseInterrupted() {
	w.midRun()
	w.killNow()
	w.pause(func() {
		time.Sleep(time.Minute)
		w.startAll()
	})
}

// pauseAfterDowntime pauses a job whose due times are waiting, with or without replicas in the pause.
func (w *world) pauseAfterDowntime() {
	w.leaveGrid()
	down := w.now()
	w.killNow()
	w.block(offGrid(w.later()))
	w.beforePauses = append(w.beforePauses, span{down, w.now()})
	w.pause([]func(){func() {}, w.startAll}[w.random.IntN(2)])
}
