package jobyear_test

import (
	"context"
	"encoding/json"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// This file has the incidents in which the store loses the record. In each of them a replica survives
// that calls Run, because a new process and a call of RunDue remember nothing.

// noticed is how long an idle replica may take to read the record.
const noticed = 5*time.Minute + 5*time.Second

// lose destroys the record, and returns what it said last.
func (w *world) lose(destroy func()) job.Info {
	before := w.observe()
	w.note("the record is lost")
	w.mu.Lock()
	w.epoch++
	w.mu.Unlock()
	destroy()
	return before
}

func (w *world) emptyStore() { w.store.Store(memstore.New()) }

// prepareLoss lets replicas that call Run see the outcome of a due time.
func (w *world) prepareLoss() {
	w.setPolled(false)
	w.leaveGrid()
}

// awaitWriteBack checks the second invariant after a loss that no replica's memory has suffered from.
func (w *world) awaitWriteBack(before job.Info) {
	time.Sleep(noticed)
	after := w.observe()
	w.check(after.Last() == before.Last() && after.LastSuccess.Equal(before.LastSuccess) && after.PausedAt.Equal(before.PausedAt),
		w.now(), "the record is written back as %+v, want %+v", after, before)
}

func (w *world) loseRecord() {
	w.prepareLoss()
	switch w.random.IntN(3) {
	case 0:
		w.awaitWriteBack(w.lose(w.emptyStore))
	case 1:
		w.pause(func() {
			w.sleepUntil(offGrid(w.now().Add(noticed))) // The replicas have to learn of the pause.
			lost := w.now()
			w.awaitWriteBack(w.lose(w.emptyStore))
			require.NoError(w, job.Pause(w.Context(), w.operator))
			w.unconfirmed = append(w.unconfirmed, span{lost, w.now()})
		})
	default:
		w.lose(func() { require.NoError(w, job.Forget(w.Context(), w.operator)) })
		time.Sleep(noticed)
		after := w.observe()
		w.check(after.State == job.Scheduled && after.LastSuccess.IsZero(), w.now(), "a forgotten record has come back: %+v", after)
	}
}

// setRecordBack plays a failover to a store that is some due times behind.
func (w *world) setRecordBack() {
	w.prepareLoss()
	failover := w.backUp()
	back := span{w.now(), offGrid(w.upcoming(1 + w.random.IntN(3)))}
	w.setBacks = append(w.setBacks, back)
	w.sleepUntil(back.to)
	w.awaitWriteBack(w.lose(failover))
}

// backUp returns a function that puts the record back as it is now.
func (w *world) backUp() (failover func()) {
	old, err := guard.LoadSaved(w.Context(), w.operator)
	require.NoError(w, err)
	return func() {
		require.NoError(w, guard.Do(w.Context(), w.operator, func(ctx context.Context) error {
			return guard.Save(runs.AsKeeper(ctx), w.operator, 10*365*24*time.Hour, json.RawMessage(old.Value))
		}))
	}
}

// loseResume plays a failover to the last record of a pause, after the replicas have read its end.
func (w *world) loseResume() {
	w.prepareLoss()
	require.NoError(w, job.Pause(w.Context(), w.operator))
	failover := w.backUp()
	require.NoError(w, job.Resume(w.Context(), w.operator))
	time.Sleep(noticed)
	w.awaitWriteBack(w.lose(failover))
}

// loseRecordAndRunner leaves an open attempt that only the other replicas know of.
func (w *world) loseRecordAndRunner() {
	if w.skews == ownClocks { // A slow replica cannot know that a due time in its own future has begun.
		w.loseRecordAndWitnesses()
		return
	}
	w.setPolled(false)
	due := w.upcoming(1)
	w.sleepUntil(due.Add(5*time.Second + w.random.Duration(runLength/2)))
	p := w.runner.Load()
	require.NotNil(w, p, "no run is in progress at %v", w.now())
	w.lose(func() {
		p.kill()
		w.emptyStore()
	})
	w.doubts = append(w.doubts, span{due, due})
	time.Sleep(noticed)
	w.start(p.slot)
}

// loseRecordAndWitnesses leaves one replica, which was cut off while the others ran some due times.
func (w *world) loseRecordAndWitnesses() {
	w.prepareLoss()
	survivor, from := w.processes[w.random.IntN(replicas)], w.now()
	survivor.cut.Store(true)
	w.sleepUntil(offGrid(w.upcoming(1 + w.random.IntN(3))))
	w.lose(func() {
		for _, p := range w.processes[:replicas] {
			if p != survivor {
				p.kill()
			}
		}
		w.emptyStore()
	})
	doubt := span{from, w.now()}
	w.doubts = append(w.doubts, doubt)
	survivor.cut.Store(false)
	time.Sleep(noticed)
	after := w.observe()
	for _, due := range between(w.dues[w.current], doubt) {
		w.check(mentions(after, due), due, "the new record says nothing of this due time")
	}
	w.startAll()
}

func mentions(info job.Info, due time.Time) bool {
	for _, a := range info.Runs {
		if a.Due.Equal(due) || a.Missed > 0 && (span{a.FirstDue, a.Due}).has(due) {
			return true
		}
	}
	return false
}
