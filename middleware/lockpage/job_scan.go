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

// A scan makes the server look at every saved value, so the pause after it grows with what it has cost.
const (
	minJobPause    = 5 * time.Second
	maxJobPause    = 5 * time.Minute
	pausePerJob    = 6 * time.Millisecond // a minute for 10,000 jobs
	jobPauseFactor = 30                   // times the duration of the scan
	jobScanTimeout = time.Minute
)

// jobScanner reads the scheduled jobs of a store. All viewers share its results.
type jobScanner struct {
	store guard.Store // nil if it is no Saver

	mu      sync.Mutex
	running bool
	next    time.Time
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

	stored string        // the name in the store, even with HideNames
	marks  []runMark     // the newest first
	ahead  time.Duration // of the store's clock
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
	if s.store == nil || s.running || time.Now().Before(s.next) {
		return false
	}
	s.running = true
	return true
}

func (s *jobScanner) finish(began time.Time, entries []jobEntry, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	pause := max(minJobPause, pausePerJob*time.Duration(len(entries)), jobPauseFactor*time.Since(began))
	s.running, s.next, s.result.err = false, time.Now().Add(min(pause, maxJobPause)), err
	if err == nil || errors.Is(err, guard.ErrUnsupported) {
		s.result = jobScan{entries: entries, at: began}
	}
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
		return cmp.Or(cmp.Compare(urgency(b.State), urgency(a.State)), cmp.Compare(a.Name, b.Name))
	})
	return entries, err
}

func urgency(s job.State) int {
	switch {
	case !s.Healthy():
		return 2
	case s == job.Running:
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
	return e
}

// oneJob reads the job that is shown under a name, with all its runs. It returns nil if there is none.
func (p *Page) oneJob(ctx context.Context, name string) *jobEntry {
	if p.hide {
		entries := p.scannedJobs(ctx, true).entries
		i := slices.IndexFunc(entries, func(e jobEntry) bool { return e.Name == name })
		if i < 0 {
			return nil
		}
		name = entries[i].stored
	}
	ctx, cancel := context.WithTimeout(ctx, lookLimit)
	defer cancel()
	infos, err := job.List(ctx, oneValue{p.jobs.store, p.looks.saver, name})
	if err != nil || len(infos) == 0 {
		return nil
	}
	return new(p.jobEntry(infos[0]))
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
