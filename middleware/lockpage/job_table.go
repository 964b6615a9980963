package lockpage

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard/job"
)

const maxJobRows = 50

// jobSelection is the part of a scan that fits a query.
type jobSelection struct {
	jobScan // with at most maxJobRows entries

	found, foundUnhealthy int
	one                   *jobEntry // the job that was asked for by name

	// These are for the headline, so a search does not change them.
	known     int
	unhealthy []*jobEntry
}

func (p *Page) selectJobs(ctx context.Context, q query, reachable bool) (sel jobSelection) {
	if q.name != "" {
		if reachable && p.jobs.store != nil {
			sel.one, sel.err = p.oneJob(ctx, q.name)
		}
		return sel
	}
	scan := p.scannedJobs(ctx, reachable)
	sel.jobScan, sel.known = scan, len(scan.entries)
	sel.entries = nil
	for i := range scan.entries {
		e := &scan.entries[i]
		if e.needsAttention() {
			sel.unhealthy = append(sel.unhealthy, e)
		}
		if !q.fits(e.Name) {
			continue
		}
		if sel.found++; sel.found <= maxJobRows {
			sel.entries = append(sel.entries, *e)
		}
		if e.needsAttention() {
			sel.foundUnhealthy++
		}
	}
	return sel
}

type jobTable struct {
	What   string
	Legend []stripPath
	Rows   []jobRow
	Notes  []string
}

type jobRow struct {
	Key            string
	Name           name
	Schedule, Next string
	State          string
	Bad            bool
	Last, Error    string
	IsErrorCut     bool
	Strip          strip
}

// jobTable returns nil if there is nothing to say about jobs.
func (s *snapshot) jobTable() *jobTable {
	sel, t := &s.jobs, &jobTable{Legend: markShapes[:]}
	switch {
	case sel.err != nil && s.hidden:
		t.Notes = []string{"The jobs could not be read."}
	case sel.err != nil:
		t.Notes = []string{"The jobs could not be read: " + visibleLines(sel.err.Error())}
	case sel.pending:
		t.Notes = []string{"The store is still being searched for jobs."}
	case sel.found == 0:
		return nil
	}
	if sel.found > 0 {
		t.What = number(sel.found) + " as of " + clock(sel.at, s.now)
		if age := s.now.Sub(sel.at); age >= minScanPause {
			t.What += ", " + brief(age) + " ago"
		}
	}
	if n := sel.foundUnhealthy; n > 0 {
		t.What += "; " + number(n) + plural(n, " needs", " need") + " attention"
	}
	if more := sel.found - len(sel.entries); more > 0 {
		t.Notes = append(t.Notes, number(more)+" more not shown. Find a job by its name, above.")
	}
	for i := range sel.entries {
		t.Rows = append(t.Rows, sel.entries[i].row(s.now))
	}
	return t
}

func (e *jobEntry) row(now time.Time) jobRow {
	r := jobRow{
		Key: key(e.Name), Name: nameOf(e.Name), Schedule: cmp.Or(visible(e.Schedule), "manual runs only"), Next: "none",
		State: visible(string(e.State)), Bad: e.needsAttention(), Last: "no run yet", Strip: drawStrip(e.marks),
	}
	switch {
	case !e.PausedAt.IsZero():
		r.Next = "paused " + e.relative(e.PausedAt, now) + " by " + visible(e.PausedBy)
	case e.State != job.Overdue && !e.RetryAt.IsZero() && (e.Next.IsZero() || e.RetryAt.Before(e.Next)):
		r.Next = "retry " + e.relative(e.RetryAt, now)
	case !e.Next.IsZero():
		r.Next = "due " + e.relative(e.Next, now)
	}
	last := e.Last()
	if last.State == "" {
		return r
	}
	r.Last = e.relative(last.Began, now) + " on " + visible(last.Holder)
	if last.State == job.Missed {
		r.Last = "left out " + missedTimes(last)
	} else if last.Missed > 0 {
		r.Last = "no record of " + missedTimes(last)
	} else if took := runDuration(last); took != "" {
		r.Last += ", took " + took
	}
	if f := e.failure; f.State != "" {
		r.Last += "; last result: " + string(f.State)
	}
	r.Error, r.IsErrorCut = excerpt(cmp.Or(runError(last.Error, last.Holder), runError(e.failure.Error, e.failure.Holder)))
	return r
}

// relative says how far a time of the store's clock is from the local time now.
func (e *jobEntry) relative(t, now time.Time) string {
	switch d := t.Sub(now.Add(e.ahead)).Round(time.Second); {
	case d > 0:
		return "in " + brief(d)
	case d < 0:
		return brief(-d) + " ago"
	}
	return "just now"
}

// runDuration is empty unless the run has ended by itself. A death is recorded some time later.
func runDuration(run job.Attempt) string {
	if run.Ended.IsZero() || run.State == job.Dead || run.State == job.Unknown || run.Missed > 0 {
		return ""
	}
	return brief(run.Ended.Sub(run.Began))
}

func missedTimes(run job.Attempt) string {
	if run.AtLeast {
		return "at least " + count(run.Missed, "due time")
	}
	return count(run.Missed, "due time")
}

// runRow is an attempt in the history of one job.
type runRow struct {
	Due, State, Note, Began, Took, Error string
	Bad                                  bool
}

func (e *jobEntry) history(now time.Time) (rows []runRow) {
	for _, run := range e.Runs {
		r := runRow{
			Due: clock(cmp.Or(run.Due, run.Began), now), State: visible(string(run.State)), Bad: !run.State.Healthy(),
			Began: clock(run.Began, now) + " on " + visible(run.Holder), Took: runDuration(run), Error: runError(run.Error, run.Holder),
		}
		switch {
		case run.Missed > 0:
			r.Note, r.Began = missedTimes(run), ""
		case run.Repeat:
			r.Note = fmt.Sprint("attempt ", run.Number, ", manual")
		case run.Manual:
			r.Note = "manual"
		case run.Number > 1:
			r.Note = fmt.Sprint("attempt ", run.Number)
		}
		rows = append(rows, r)
	}
	return rows
}
