package runs

import (
	"container/list"
	"fmt"
	"slices"
	"sync"
	"time"
)

// These limits keep a full Begun at a few megabytes.
const (
	maxBegunJobs = 10_000
	maxBegunDues = 8 // Only the newest due time of a schedule can begin, and a record holds 8 schedules.
)

// BegunOf returns the Begun of the Guard that has made a valid guard.Name. Only the initialization of
// package guard sets it.
var BegunOf func(name fmt.Stringer) *Begun

// Begun remembers the due times that a Guard has begun, in case its store loses their record. It drops
// the job that was used least recently, and of one job the due time that was begun first. The zero value
// is empty, and all methods may be called concurrently.
type Begun struct {
	mu     sync.Mutex
	jobs   map[string]*list.Element
	recent list.List // of *begunJob, the one used last in front
}

// Starts is what a [Begun] has of one job.
type Starts struct {
	Dues      []time.Time // in the order in which they were begun
	Forgotten bool        // The Guard has deleted the job's record since the last of them.
}

type begunJob struct {
	Starts
	name string
}

// Add notes that a due time of the job has begun.
func (b *Begun) Add(name string, due time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	job := b.use(name)
	if job == nil {
		job = b.insert(name)
	}
	if len(job.Dues) == maxBegunDues {
		job.Dues = slices.Delete(job.Dues, 0, 1)
	}
	job.Dues, job.Forgotten = append(job.Dues, due), false
}

// Forget notes that the job's record was deleted on purpose.
func (b *Begun) Forget(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if job := b.use(name); job != nil {
		job.Forgotten = true
	}
}

// DropAfter removes the job's due times that are later than t.
func (b *Begun) DropAfter(name string, t time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if job := b.use(name); job != nil {
		job.Dues = slices.DeleteFunc(job.Dues, func(due time.Time) bool { return due.After(t) })
	}
}

// Starts returns a copy of what is known of the job.
func (b *Begun) Starts(name string) Starts {
	b.mu.Lock()
	defer b.mu.Unlock()
	job := b.use(name)
	if job == nil {
		return Starts{}
	}
	return Starts{Dues: slices.Clone(job.Dues), Forgotten: job.Forgotten}
}

func (b *Begun) use(name string) *begunJob {
	element, ok := b.jobs[name]
	if !ok {
		return nil
	}
	b.recent.MoveToFront(element)
	return element.Value.(*begunJob)
}

func (b *Begun) insert(name string) *begunJob {
	if b.jobs == nil {
		b.jobs = map[string]*list.Element{}
	}
	if len(b.jobs) == maxBegunJobs {
		delete(b.jobs, b.recent.Remove(b.recent.Back()).(*begunJob).name)
	}
	job := &begunJob{name: name}
	b.jobs[name] = b.recent.PushFront(job)
	return job
}
