package job

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// overdueAfter leaves time for a failover, a dead holder's lease and the retirement of a schedule.
const overdueAfter = 2 * time.Minute

// State describes an attempt or a job.
type State string

// An entry of the history has one of the first eight states. A job has that of [Info.Last], or is
// paused, or has one of the other three.
const (
	Running   State = "running"
	Succeeded State = "succeeded"
	Failed    State = "failed" // The function returned an error, panicked or reached MaxHold.
	Dead      State = "dead"   // It was interrupted, see guard.Classify, or its process died.
	Missed    State = "missed"
	Replaced  State = "replaced" // Their schedule is no longer in use, and a run of another stands for them.
	Paused    State = "paused"   // See Pause.
	Unknown   State = "unknown"  // The store has lost the record that said how they went, or whether a pause is over.

	Scheduled State = "scheduled" // The first due time is still to come.
	Overdue   State = "overdue"   // A due time has waited for more than 2 minutes, or waits for a process that "holdfast job" has left behind.
	Future    State = "future"    // A run was recorded by a clock that was over 15 minutes ahead, so earlier due times are skipped.
)

// Healthy reports whether the state needs nobody's attention.
func (s State) Healthy() bool { return s == Running || s == Succeeded || s == Scheduled || s.excused() }

func (s State) excused() bool { return s == Replaced || s == Paused }

// Info is what the store knows about a job. Times are in UTC, and zero if there is none.
type Info struct {
	Name        string    `json:"name"`
	State       State     `json:"state"`                 // empty if the name has no record
	Schedule    string    `json:"schedule"`              // the one deployed or served last; empty if the job has only run by hand
	Next        time.Time `json:"next,omitzero"`         // the first due time that nobody has taken
	RetryAt     time.Time `json:"retry_at,omitzero"`     // from when a failed or interrupted run is repeated
	LastSuccess time.Time `json:"last_success,omitzero"` // when that run ended
	Runs        []Attempt `json:"runs"`                  // the last 20, the newest first
	Time        time.Time `json:"time"`                  // the store's, when this was read

	// While a job is paused these are set, and Next and RetryAt are not.
	PausedBy string    `json:"paused_by,omitempty"` // the guard.Label of the caller of Pause
	PausedAt time.Time `json:"paused_at,omitzero"`
}

// Last returns the entry that says how the job is doing, or the zero Attempt. It is the newest one,
// apart from due times that were replaced or paused, and finished repeats of older due times.
func (i Info) Last() Attempt {
	for _, a := range i.Runs {
		outdated := a.Repeat && a.State != Running && slices.ContainsFunc(i.Runs, func(b Attempt) bool {
			return (!b.Manual || b.Repeat) && !b.State.excused() && b.Due.After(a.Due)
		})
		if !a.State.excused() && !outdated {
			return a
		}
	}
	return Attempt{}
}

// Attempt is one call of a job's function, or a series of due times that were left out.
type Attempt struct {
	State  State       `json:"state"`
	Due    time.Time   `json:"due,omitzero"`
	Number int         `json:"attempt,omitempty"` // from 1 for each due time
	Manual bool        `json:"manual,omitempty"`  // by RunNow or Repeat
	Repeat bool        `json:"repeat,omitempty"`  // by Repeat
	Holder string      `json:"holder,omitempty"`  // the runner's guard.Label
	Token  fence.Token `json:"token,omitempty"`
	Began  time.Time   `json:"began"`
	Ended  time.Time   `json:"ended,omitzero"`  // for a process that died, when that was recorded
	Error  string      `json:"error,omitempty"` // at most 256 bytes, ending in "…" if it is cut; during a run, the processes that its command has left behind

	Stopped bool `json:"stopped,omitempty"` // An orderly stop has interrupted it, see MaxInterruptions.

	// Missed counts the due times from FirstDue to Due that were left out, for the reason in State.
	// Counting stops at 10,000, and AtLeast is then set.
	Missed   int       `json:"missed,omitempty"`
	FirstDue time.Time `json:"first_due,omitzero"`
	AtLeast  bool      `json:"missed_at_least,omitempty"`
}

// Status returns the state and history of a job. It takes no lock.
func Status(ctx context.Context, n guard.Name) (Info, error) {
	src := source{
		name: n.String(),
		load: func() (guard.Saved, error) { return guard.LoadSaved(ctx, n) },
		held: func() (bool, error) {
			_, held, err := guard.Holder(ctx, n)
			return held, err
		},
	}
	saved, err := src.load()
	if err != nil {
		return Info{}, err
	}
	return src.info(saved)
}

// source reads one job, through a Guard or directly from a store.
type source struct {
	name string
	load func() (guard.Saved, error)
	held func() (bool, error)
}

// info shows a run as dead if its lock is free and the record still has no outcome afterwards.
func (s source) info(saved guard.Saved) (Info, error) {
	rec, err := parse(s.name, saved.Value)
	if err != nil {
		return Info{}, err
	}
	if !rec.running() {
		return summarize(s.name, rec, clockOf(saved).now()), nil
	}
	held, err := s.held()
	if held || errors.Is(err, guard.ErrUnsupported) {
		return summarize(s.name, rec, clockOf(saved).now()), nil
	}
	token := rec.Last().Token
	if err == nil {
		saved, err = s.load()
	}
	if err == nil {
		rec, err = parse(s.name, saved.Value)
	}
	if err != nil {
		return Info{}, err
	}
	if rec.running() && rec.Last().Token == token {
		rec.Runs[0] = abandoned(rec.Last())
	}
	return summarize(s.name, rec, clockOf(saved).now()), nil
}

func summarize(name string, r record, now time.Time) Info {
	info := Info{
		Name: name, Schedule: r.current().Text, Next: r.next(now), RetryAt: r.Job.Open.At, PausedBy: r.Job.Pause.By, PausedAt: r.Job.Pause.At,
		LastSuccess: r.Job.LastSuccess, Runs: make([]Attempt, 0, len(r.Runs)), Time: now,
	}
	if r.Job.Open.Phase() == runs.Attempted && !r.running() { // The first replica that checks the job repeats it.
		info.RetryAt = cmp.Or(r.Last().Ended, now)
	}
	for _, run := range r.Runs {
		if run.Begun() {
			run.State = run.StateAt(now) // A runner of OncePer leaves its lease behind when it dies.
			info.Runs = append(info.Runs, attemptOf(run))
		}
	}
	if r.paused() {
		info.RetryAt = time.Time{}
	}
	switch last := info.Last(); {
	case !r.future(now).IsZero():
		info.State = Future
	case r.Job.Pause.Doubtful:
		info.State = Unknown
	case r.paused():
		info.State = Paused
	case reached(info.Next, now.Add(-overdueAfter-1)), r.blockedByLeftover(info.Next, now):
		info.State = Overdue
	case last.State != "":
		info.State = last.State
	case r.Format != 0:
		info.State = Scheduled
	}
	return info
}

// blockedByLeftover reports whether a run that lasts only for what its command has left behind holds up
// the next one. Without a schedule in the record, a replica may be waiting to add its own.
func (r record) blockedByLeftover(next, now time.Time) bool {
	return r.running() && r.Last().Leftover != "" && reached(cmp.Or(next, r.Last().Began.Add(overdueAfter)), now)
}

func attemptOf(run runs.Run) Attempt {
	a := Attempt{
		State: State(run.State), Due: run.Due, Number: run.Attempt, Manual: run.Manual, Holder: run.Holder, Token: run.Token,
		Began: run.Began, Ended: run.Ended, Error: run.Error, Missed: run.Missed, FirstDue: run.FirstDue, AtLeast: run.AtLeast,
		Stopped: run.Stopped && run.State == runs.Dead,
	}
	if run.State == runs.Running && run.Leftover != "" {
		a.Error = runs.ShortenError("the command has ended, but left behind " + run.Leftover)
	}
	if run.Manual {
		a.Repeat, a.FirstDue = run.Scheduled(), time.Time{}
	}
	return a
}
