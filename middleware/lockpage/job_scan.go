package lockpage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

const (
	maxJobPause    = 5 * time.Minute
	jobScanTimeout = time.Minute
)

// jobScanner reads the scheduled jobs of a store. All viewers share its results.
type jobScanner struct {
	store guard.Store // nil if it is no Saver

	mu      sync.Mutex
	running bool
	scans   pacer
	result  jobScan
}

// jobScan is the last complete list of jobs.
type jobScan struct {
	entries []jobEntry // unhealthy ones first; never modified
	at      time.Time  // zero before the first complete scan
	err     error      // of a later scan
	pending bool       // The first scan is in progress.
}

// jobEntry is a job as the page may show it.
type jobEntry struct {
	job.Info

	stored  string        // the name in the store, even with HideNames
	failure job.Attempt   // While the job runs, it is the failure before that. Otherwise it is zero.
	marks   []runMark     // the newest first
	ahead   time.Duration // of the store's clock
}

// scannedJobs starts a scan if one is due. It does not wait long for it: a large store is read in
// the background, and a later request shows the result.
func (p *Page) scannedJobs(ctx context.Context, reachable bool) jobScan {
	s := &p.jobs
	if reachable && s.claim() {
		done := make(chan struct{})
		go func() {
			defer close(done)
			began := time.Now()
			entries, err := p.listJobs(untraced.Context(context.WithoutCancel(ctx)))
			s.finish(began, entries, err)
		}()
		select {
		case <-done:
		case <-ctx.Done():
		case <-time.After(lookLimit):
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	result := s.result
	result.pending = s.running && result.at.IsZero()
	return result
}

// claim reports whether the caller has to scan, and then to call finish.
func (s *jobScanner) claim() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.store == nil || s.running || !s.scans.isDue() {
		return false
	}
	s.running = true
	return true
}

func (s *jobScanner) finish(began time.Time, entries []jobEntry, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = false
	if err != nil && !errors.Is(err, guard.ErrUnsupported) {
		s.result.err = err
		s.scans.finished(began, 0, minScanPause)
		return
	}
	s.result = jobScan{entries: entries, at: began}
	s.scans.finished(began, len(entries), maxJobPause)
}

// listJobs keeps only the last attempt of each job in full.
func (p *Page) listJobs(ctx context.Context) (entries []jobEntry, err error) {
	defer func() { // Outside a handler, a store that panics would end the process.
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v", v)
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, jobScanTimeout)
	defer cancel()
	infos, err := job.List(ctx, p.jobs.store)
	var storeTime time.Time // Only the record that was read last has about the present time.
	for _, info := range infos {
		if info.Time.After(storeTime) {
			storeTime = info.Time
		}
	}
	for _, info := range infos {
		info.Time = storeTime
		e := p.jobEntry(info)
		e.Runs = []job.Attempt{e.Last()}
		entries = append(entries, e)
	}
	slices.SortFunc(entries, func(a, b jobEntry) int {
		return cmp.Or(cmp.Compare(b.urgency(), a.urgency()), cmp.Compare(a.Name, b.Name))
	})
	return entries, err
}

// needsAttention is also true for a failed job that runs again, until a run has succeeded.
func (e *jobEntry) needsAttention() bool { return !e.State.Healthy() || e.failure.State != "" }

func (e *jobEntry) urgency() int {
	switch {
	case e.needsAttention():
		return 2
	case e.State == job.Running:
		return 1
	}
	return 0
}

func (p *Page) jobEntry(info job.Info) jobEntry {
	e := jobEntry{Info: info, stored: info.Name, ahead: time.Until(info.Time)}
	e.Name = p.shown(info.Name, "job")
	if p.hide && e.PausedBy != "" { // An operator's label may contain the name too.
		e.PausedBy = "an operator"
	}
	for i, run := range e.Runs {
		e.marks = append(e.marks, markOf(run.State))
		if p.hide { // The text may contain the name.
			e.Runs[i].Error = ""
		}
	}
	e.failure = failureBeforeRun(e.Info)
	return e
}

// failureBeforeRun returns the last result of a running job if it is a failure, and otherwise the zero
// Attempt. Neither a due time that was left out nor a run that a deploy has stopped is a result.
func failureBeforeRun(info job.Info) job.Attempt {
	if info.State != job.Running {
		return job.Attempt{}
	}
	info.Runs = slices.DeleteFunc(slices.Clone(info.Runs), func(a job.Attempt) bool { return a.State == job.Running || a.Missed > 0 || a.Stopped })
	if last := info.Last(); last.State == job.Failed || last.State == job.Dead {
		return last
	}
	return job.Attempt{}
}

// oneJob reads the job that is shown under a name, with all its runs. It returns nil if there is none.
func (p *Page) oneJob(ctx context.Context, name string) (*jobEntry, error) {
	if p.hide {
		scan := p.scannedJobs(ctx, true)
		i := slices.IndexFunc(scan.entries, func(e jobEntry) bool { return e.Name == name })
		if i < 0 {
			return nil, scan.err
		}
		name = scan.entries[i].stored
	}
	ctx, cancel := context.WithTimeout(ctx, lookLimit)
	defer cancel()
	infos, err := job.List(ctx, oneValue{p.jobs.store, p.looks.saver, name})
	if errors.Is(err, guard.ErrUnsupported) {
		err = nil
	}
	if len(infos) == 0 {
		return nil, err
	}
	return new(p.jobEntry(infos[0])), nil
}

// oneValue narrows job.List to one name. job.Status would need a Guard, which the page does not have.
// It must not be a guard.JobLister, or job.List would bypass its ListSaved.
type oneValue struct {
	guard.Store
	guard.Saver

	name string
}

func (o oneValue) Unwrap() guard.Store { return o.Store }

func (o oneValue) ListSaved(ctx context.Context, each func(string, guard.Saved) bool) error {
	saved, err := o.Load(ctx, guard.Lease{Name: o.name})
	if err == nil {
		each(o.name, saved)
	}
	return err
}
