package lockpage

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// loadRuns adds the last runs of jobs to the answers. It reads at most lookAt records: first those
// of the names asked for, then those that were read longest ago. The others stay as they were.
func (ls *looks) loadRuns(ctx context.Context, asked []string, next map[string]answer) {
	if ls.saver == nil || ls.quiet {
		return
	}
	asked = asked[:min(len(asked), lookAt/2)]
	var due []string
	for name, a := range next {
		a.run, a.loaded = ls.answers[name].run, ls.answers[name].loaded
		next[name] = a
		if a.runMayChange() && !slices.Contains(asked, name) {
			due = append(due, name)
		}
	}
	slices.SortFunc(due, func(a, b string) int { return cmp.Or(next[a].loaded.Compare(next[b].loaded), cmp.Compare(a, b)) })
	due = slices.Concat(asked, due)
	for _, name := range due[:min(len(due), lookAt)] {
		a, inspected := next[name]
		if !inspected {
			continue
		}
		saved, err := ls.saver.Load(ctx, guard.Lease{Name: name})
		if silent(err) || ctx.Err() != nil {
			return
		}
		a.run, a.loaded = localRun(saved), time.Now()
		next[name] = a
	}
}

// runMayChange reports whether the store may have a newer record than the one that was read.
func (a answer) runMayChange() bool {
	if a.run != nil && a.run.Ended.IsZero() {
		return true
	}
	h := a.holder
	return h != nil && !h.Foreign && !h.cached && h.Places == 0 && (a.run == nil || a.run.Precedes(h.Token))
}

// localRun returns the newest run of a record that was just read, with times by this process's clock.
func localRun(saved guard.Saved) *runs.Run {
	run := runs.Latest(saved.Value, saved.Time)
	if run == nil || saved.Time.IsZero() {
		return run
	}
	offset := time.Since(saved.Time)
	run.Began = run.Began.Add(offset)
	if !run.Ended.IsZero() {
		run.Ended = run.Ended.Add(offset)
	}
	return run
}

// failedRun describes a RunFailed event, so that a failure in this process shows without a store.
func (c *call) failedRun(e guard.Event) *runs.Run {
	const maxError = 256 // bytes, as in the store's record
	run := &runs.Run{State: runs.StateOf(cmp.Or(e.Verdict, guard.Failed)), Token: e.Token, Holder: e.Label, Began: c.granted, Ended: e.At}
	if e.Err != nil && !c.page.hide { // The text may contain the name.
		text := e.Err.Error()
		run.Error = strings.Clone(strings.ToValidUTF8(text[:min(len(text), maxError)], "?"))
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

// currentRun returns the last run, or nil if the present holder contradicts it.
func (l *seen) currentRun() *runs.Run {
	if g := l.holder; l.run == nil || g != nil && (l.run.Precedes(g.token) || g.here && l.run.Vanished()) {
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
	outcome := fact{What: "Last run", Is: visible(string(run.State)), More: visibleLines(run.Error)}
	if run.Vanished() {
		outcome.More = "it stopped reporting before it recorded an outcome"
	}
	took := fact{What: "Took", Is: "Not known"}
	if !run.Ended.IsZero() {
		took.Is = brief(run.Ended.Sub(run.Began))
	}
	st.Alert = st.Alert || run.State == runs.Failed || run.State == runs.Dead
	st.Facts = append([]fact{
		outcome,
		{What: "Run by", Is: visible(run.Holder)},
		{What: "Began", Is: clock(run.Began, now), More: brief(now.Sub(run.Began)) + " ago"},
		took,
	}, st.Facts...)
}
