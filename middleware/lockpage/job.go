package lockpage

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// loadRuns adds the last runs of jobs to the answers. It reads one batch of records: first those
// of the names asked for, then those that were read longest ago. The others stay as they were.
func (ls *looks) loadRuns(ctx context.Context, asked []string) {
	answers := ls.survey.answers
	asked = asked[:min(len(asked), lookAt/2)]
	var due []string
	for name, a := range answers {
		if a.runMayChange() && !slices.Contains(asked, name) {
			due = append(due, name)
		}
	}
	slices.SortFunc(due, func(a, b string) int { return cmp.Or(answers[a].loaded.Compare(answers[b].loaded), cmp.Compare(a, b)) })
	for name := range batch(slices.Concat(asked, due)) {
		ls.loadRun(ctx, name)
	}
}

// loadRun adds the last runs of one job to the answer about its lock, if there is one.
func (ls *looks) loadRun(ctx context.Context, name string) {
	a, found := ls.survey.answers[name]
	if ls.saver == nil || !found || a.err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lookLimit)
	defer cancel()
	saved, err := ls.saver.Load(ctx, guard.Lease{Name: name})
	a.loaded = time.Now()
	if err == nil {
		a.run, a.earlier = localRuns(saved)
	}
	ls.survey.answers[name] = a
}

// runMayChange reports whether the store may have a newer record than the one that was read.
func (a answer) runMayChange() bool {
	if a.run != nil && a.run.Ended.IsZero() {
		return true
	}
	if len(a.holders) == 0 {
		return false
	}
	h := a.holders[0]
	mayBeRun := !h.Foreign && !h.cached && h.Places == 0
	isNewerThanRecord := a.run == nil || a.run.Precedes(h.Token)
	return mayBeRun && isNewerThanRecord
}

// localRuns returns the newest run of a record that was just read and the newest one that has an
// outcome, with times by this process's clock. Either may be nil.
func localRuns(saved guard.Saved) (latest, finished *runs.Run) {
	record, _ := runs.Parse(saved.Value)
	isFinished := func(run runs.Run) bool { return !run.Ended.IsZero() && run.Missed == 0 && !run.Stopped }
	if i := slices.IndexFunc(record.Runs, isFinished); i >= 0 {
		finished = new(record.Runs[i])
	}
	return byLocalClock(runs.Latest(saved.Value, saved.Time), saved.Time), byLocalClock(finished, saved.Time)
}

func byLocalClock(run *runs.Run, storeTime time.Time) *runs.Run {
	if run == nil || storeTime.IsZero() {
		return run
	}
	offset := time.Since(storeTime)
	run.Began = run.Began.Add(offset)
	if !run.Ended.IsZero() {
		run.Ended = run.Ended.Add(offset)
	}
	return run
}

// failedRun describes a RunFailed event, so that a failure in this process shows without a store.
func (c *call) failedRun(e guard.Event) *runs.Run {
	run := &runs.Run{State: runs.StateOf(cmp.Or(e.Verdict, guard.Failed)), Token: e.Token, Holder: e.Label, Began: c.granted, Ended: e.At}
	if e.Err != nil && !c.page.hide { // The text may contain the name.
		run.Error = strings.Clone(runs.ShortenError(e.Err.Error()))
	}
	return run
}

// lastRun returns the newer of the store's record and a failure in this process. r.mu is held.
func (r *record) lastRun(l *lock, a answer) *runs.Run {
	outdated := a.run == nil || a.run.Ended.IsZero() && a.run.Holder == r.self && r.age(a.loaded) < l.released
	if outdated || l.failed != nil && !l.failed.Precedes(a.run.Token) {
		return l.failed
	}
	return a.run
}

// forgetFailureBefore is for the end of a call that had the lock, which outdates the failure of an earlier one.
func (l *lock) forgetFailureBefore(token fence.Token) {
	if l.failed != nil && l.failed.Token != token {
		l.failed = nil
	}
}

// runBefore returns the failure that precedes the run in progress, or nil. Without the store's
// record, a call of this process counts as a run.
func (l *seen) runBefore(failedHere *runs.Run, a answer) *runs.Run {
	g, current := l.holder(), l.currentRun()
	if g == nil || g.rests || l.doubt != "" {
		return nil
	}
	switch {
	case current != nil && current.State == runs.Running && hasFailed(a.earlier):
		return a.earlier
	case current == nil && g.here && failedHere != nil:
		return failedHere
	}
	return nil
}

func hasFailed(run *runs.Run) bool {
	return run != nil && (run.State == runs.Failed || run.State == runs.Dead)
}

// currentRun returns the last run, or nil if the present holder contradicts it.
func (l *seen) currentRun() *runs.Run {
	g := l.holder()
	if l.run == nil || g == nil {
		return l.run
	}
	isAliveHere := g.here && l.run.Vanished()
	if l.run.Precedes(g.token) || isAliveHere {
		return nil
	}
	return l.run
}

// runSummary is the text in the list for a run that is over, and empty for any other.
func runSummary(run *runs.Run, now time.Time) string {
	switch {
	case run == nil:
	case run.Vanished():
		return "dead on " + visible(run.Holder)
	case !run.Ended.IsZero():
		return visible(string(run.State)) + " " + brief(now.Sub(run.Ended)) + " ago on " + visible(run.Holder)
	}
	return ""
}

// addRun puts a job's last run at the top of the page of its lock.
func (st *story) addRun(run *runs.Run, now time.Time) {
	if run == nil {
		return
	}
	outcome := fact{What: "Last run", Is: visible(string(run.State)), More: runError(run.Error, run.Holder)}
	if run.Vanished() {
		outcome.More = "it stopped reporting before it recorded an outcome"
	}
	took := fact{What: "Took", Is: "Not known"}
	if !run.Ended.IsZero() {
		took.Is = brief(run.Ended.Sub(run.Began))
	}
	st.Alert = st.Alert || hasFailed(run)
	st.Facts = append([]fact{
		outcome,
		{What: "Run by", Is: visible(run.Holder)},
		{What: "Began", Is: clock(run.Began, now), More: brief(now.Sub(run.Began)) + " ago"},
		took,
	}, st.Facts...)
}

// addEarlierRun keeps a failure in view while the next run is in progress.
func (st *story) addEarlierRun(run *runs.Run, now time.Time) {
	if run == nil {
		return
	}
	st.Alert = true
	st.Facts = append([]fact{{What: "Last result", Is: runSummary(run, now), More: runError(run.Error, run.Holder)}}, st.Facts...)
}
