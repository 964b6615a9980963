package jobyear_test

import (
	"context"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard/job"
)

const (
	notice    = 10 * time.Second // An incident starts this long before a run.
	runLength = 45 * time.Second // During an incident a run needs renewals.
	recovery  = 10 * time.Minute // It covers the spread of the clocks, and three leases and runs.
)

var incidents = []struct {
	name string
	play func(*world)
}{
	{"killed runner", (*world).killRunner},
	{"kill at a save", (*world).killAtSave},
	{"crash loop", (*world).crashLoop},
	{"deploy", (*world).deploy},
	{"partition", (*world).partition},
	{"lost messages", (*world).loseMessages},
	{"outage", (*world).outage},
	{"brief outage", (*world).briefOutage},
	{"downtime", (*world).downtime},
	{"long run", (*world).longRun},
	{"run by hand", (*world).runByHand},

	{"change", (*world).change},
	{"change side by side", (*world).changeSideBySide},
	{"change after downtime", (*world).changeAfterDowntime},
	{"rollback", (*world).rollback},
	{"rollback across a due time", (*world).rollbackAcrossDueTime},
	{"canary", (*world).canary},
	{"aborted canary, then downtime", (*world).abortCanaryAndStop},
	{"callers of RunDue", (*world).switchToRunDue},
	{"move from OncePer", (*world).moveFromOncePer},

	{"pause", (*world).pauseAWhile},
	{"pause of an interrupted run", (*world).pauseInterrupted},
	{"pause after downtime", (*world).pauseAfterDowntime},

	{"lost record", (*world).loseRecord},
	{"older record", (*world).setRecordBack},
	{"record from before a Resume", (*world).loseResume},
	{"lost record and runner", (*world).loseRecordAndRunner},
	{"lost record, one stale survivor", (*world).loseRecordAndWitnesses},
}

// midRun returns the process that runs the job, at a random moment of the run.
func (w *world) midRun() *process {
	w.sleepUntil(w.upcoming(1))
	time.Sleep(time.Second + w.random.Duration(runLength-2*time.Second))
	p := w.runner.Load()
	if p == nil {
		w.Fatalf("no run is in progress at %v", time.Now())
	}
	return p
}

func (w *world) killRunner() {
	p := w.midRun()
	p.kill()
	time.Sleep(w.random.Duration(2 * time.Hour))
	w.start(p.slot)
}

func (w *world) crashLoop() {
	for range 20 {
		time.Sleep(17 * time.Second)
		if p := w.runner.Load(); p != nil {
			p.kill()
			w.start(p.slot)
		}
	}
}

// killAtSave kills the runner when the start or the outcome has just been stored.
func (w *world) killAtSave() {
	w.savesUntilKill.Store(1 + w.random.Int64N(2))
	time.Sleep(recovery)
	w.startAll()
}

func (w *world) deploy() {
	time.Sleep(notice + 50*time.Millisecond)
	for _, slot := range w.random.Perm(replicas) {
		w.start(slot)
		time.Sleep(w.random.Duration(time.Minute))
	}
}

func (w *world) partition() {
	p := w.midRun()
	p.cut.Store(true)
	time.Sleep(w.random.Duration(recovery))
	p.cut.Store(false)
}

func (w *world) loseMessages() {
	w.lossy.Store(true)
	time.Sleep(recovery)
	w.lossy.Store(false)
}

// block lets time pass in which no run can begin.
func (w *world) block(until time.Time) {
	w.blocked = append(w.blocked, span{w.now(), until})
	w.sleepUntil(until)
}

// later returns a time that is at most three due times away.
func (w *world) later() time.Time {
	return w.now().Add(w.random.Duration(w.upcoming(3).Sub(w.now())))
}

func (w *world) outage()      { w.cutAll(min(w.later().Sub(w.now()), 7*time.Hour)) }
func (w *world) briefOutage() { w.cutAll(w.random.Duration(time.Minute)) }

func (w *world) cutAll(d time.Duration) {
	time.Sleep(w.random.Duration(notice + runLength))
	for _, p := range w.processes[:replicas] {
		p.cut.Store(true)
	}
	w.block(w.now().Add(d))
	for _, p := range w.processes[:replicas] {
		p.cut.Store(false)
	}
}

func (w *world) killAll() {
	time.Sleep(w.random.Duration(notice + runLength))
	w.killNow()
}

func (w *world) downtime() {
	w.killAll()
	w.block(w.later())
	w.startAll()
}

func (w *world) longRun() {
	const length = 140 * time.Minute
	w.nextLength.Store(int64(length))
	w.block(w.now().Add(notice + length))
}

func (w *world) runByHand() {
	assert.NoError(w, job.RunNow(w.Context(), w.operator, func(ctx context.Context, _ time.Time) error {
		return w.occupy(ctx, new(process), time.Minute)
	}))
}

// offGrid returns a time after t at which all clocks agree on which due times have passed, and do so
// for another five minutes.
func offGrid(t time.Time) time.Time {
	const past = 8 * time.Minute // The slowest clock is five minutes behind, and a run takes one.
	return t.Add(-past).Truncate(grid).Add(grid + past)
}

func (w *world) leaveGrid() { w.sleepUntil(offGrid(w.now())) }
