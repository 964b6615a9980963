// Package runs defines the record of a job's latest runs. It is saved as JSON beside the job's
// lock, and other releases read it: fields may be added, but never changed or removed.
package runs

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/holdfast-go/holdfast/fence"
)

const (
	format   = 1
	maxRuns  = 20
	maxError = 256 // bytes
)

// State says how far a run has come.
type State string

// The states of a run.
const (
	Claimed   State = "claimed" // The holder is about to begin. This does not prove that it did.
	Running   State = "running"
	Succeeded State = "succeeded"
	Failed    State = "failed"
	Dead      State = "dead"   // The run was interrupted, or its holder stopped reporting.
	Missed    State = "missed" // The entry stands for due times that were left out.

	Replaced State = "replaced" // They were left out because another schedule has taken over.
	Paused   State = "paused"   // They were left out because the job was paused.
	Unknown  State = "unknown"  // What became of them, or of one attempt, was in a record that was lost.
)

// StateOf returns the state that a guard.Verdict is stored as.
func StateOf[Verdict ~string](v Verdict) State {
	if v == "interrupted" {
		return Dead
	}
	return State(v)
}

// Record is the history of one job.
type Record struct { //nolint:recvcheck // Only Add and Insert change it, and With relies on its copy.
	Format int   `json:"holdfast_runs"`
	Runs   []Run `json:"runs"` // the newest first
	Job    *Job  `json:"job,omitempty"`
}

// Run is one attempt. Times are by the store's clock, or by the holder's if the store has none.
type Run struct {
	State    State         `json:"state"`
	Token    fence.Token   `json:"token"` // of the lease or cool-down that stands for this run
	Holder   string        `json:"holder"`
	Began    time.Time     `json:"began"`
	Ended    time.Time     `json:"ended,omitzero"`
	Reported time.Time     `json:"reported,omitzero"`    // The holder sent its last heartbeat then.
	Alive    time.Time     `json:"alive_until,omitzero"` // A living holder reports again before this.
	CoolDown time.Duration `json:"cool_down_ns"`         // counted from Began
	Error    string        `json:"error,omitempty"`

	// The other fields are those of package job, whose holders send no heartbeat.
	Due      time.Time `json:"due,omitzero"`
	Attempt  int       `json:"attempt,omitempty"`
	Manual   bool      `json:"manual,omitempty"`
	Overran  bool      `json:"overran,omitempty"`         // MaxHold is about to end the lease.
	Stopped  bool      `json:"stopped,omitempty"`         // An orderly stop has interrupted it, or is about to.
	Leftover string    `json:"leftover,omitempty"`        // The command has ended, and these processes keep the run going.
	Missed   int       `json:"missed,omitempty"`          // how many due times from FirstDue to Due
	AtLeast  bool      `json:"missed_at_least,omitempty"` // There were too many to count.
	Offset   string    `json:"offset,omitempty"`          // of Due in the schedule's zone, such as "+01:00"
	Schedule string    `json:"schedule,omitempty"`        // The text of the schedule lists the due times between FirstDue and Due.

	// A manual run has FirstDue if it repeats a due time. Release 721cc7e would drop a field of its own.
	FirstDue time.Time `json:"first_due,omitzero"`
}

// Parse reads a saved value. An empty one is an empty record; ok is false for other data.
func Parse(value string) (r Record, ok bool) {
	if value != "" && (json.Unmarshal([]byte(value), &r) != nil || r.Format < format) {
		return Record{}, false
	}
	return r, true
}

// Last returns the newest run, or the zero Run.
func (r Record) Last() Run {
	if len(r.Runs) == 0 {
		return Run{}
	}
	return r.Runs[0]
}

// Outcome returns the newest entry that is not excused, or the zero Run.
func (r Record) Outcome() Run {
	for _, run := range r.Runs {
		if !run.Excused() {
			return run
		}
	}
	return Run{}
}

// With returns the JSON of r with run as its newest entry.
func (r Record) With(run Run) (string, error) {
	r.Add(run)
	text, err := r.JSON()
	return string(text), err
}

// Add makes run the newest entry, and drops the oldest if the history is full. However many manual
// runs follow, a job keeps the last word on its newest due time.
func (r *Record) Add(run Run) { r.Insert(0, run) }

// Insert is Add for a run that is older than the first i entries.
func (r *Record) Insert(i int, run Run) {
	run.Error = ShortenError(run.Error)
	r.Runs = slices.Concat(r.Runs[:i], []Run{run}, r.Runs[i:])
	for len(r.Runs) > maxRuns {
		drop := len(r.Runs) - 1
		if r.decisive(drop) {
			drop--
		}
		if old := r.Runs[drop]; r.Job != nil && !old.Manual && old.Due.After(r.Job.Horizon) {
			r.Job.Horizon = old.Due
		}
		r.Runs = slices.Delete(r.Runs, drop, drop+1)
	}
}

// Full reports whether another entry would drop one from the history.
func (r Record) Full() bool { return len(r.Runs) >= maxRuns }

// decisive reports whether entry i is the newest one for the newest due time that was not excused.
func (r Record) decisive(i int) bool {
	counts := func(run Run) bool { return run.Scheduled() && !run.Excused() }
	return counts(r.Runs[i]) && !slices.ContainsFunc(r.Runs[:i], func(run Run) bool { return counts(run) && !run.Due.Before(r.Runs[i].Due) })
}

// JSON returns the value to save.
func (r Record) JSON() (json.RawMessage, error) {
	r.Format = format
	return json.Marshal(r)
}

// Shorten cuts a text to what a record keeps of it.
func Shorten(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), maxError)], "?")
}

const ellipsis = "…"

// ShortenError is Shorten for the text of an error, which ends in an ellipsis if it is cut. The result fits a
// record, so a replica that stores it again leaves it unchanged.
func ShortenError(text string) string {
	if len(text) <= maxError {
		return Shorten(text)
	}
	end := maxError - len(ellipsis)
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return Shorten(text[:end]) + ellipsis
}

// IsShortenedError reports whether text is the result of a cut by ShortenError.
func IsShortenedError(text string) bool {
	return strings.HasSuffix(text, ellipsis) && len(text) >= maxError-utf8.UTFMax
}

// Begun reports whether it is certain that the job's function was called.
func (r Run) Begun() bool { return r.State != "" && r.State != Claimed }

// Excused reports whether the entry stands for due times that were left out on purpose.
func (r Run) Excused() bool { return r.State == Replaced || r.State == Paused }

// Scheduled reports whether Due is a due time of a schedule, which it is not for OncePer and RunNow.
func (r Run) Scheduled() bool { return !r.Due.IsZero() && (!r.Manual || !r.FirstDue.IsZero()) }

// First returns the first due time that the entry stands for.
func (r Run) First() time.Time { return cmp.Or(r.FirstDue, r.Due) }

// Spans reports whether t is between the entry's first and last due time, inclusively.
func (r Run) Spans(t time.Time) bool { return !t.After(r.Due) && !t.Before(r.First()) }

// Vanished reports whether the holder stopped reporting, as opposed to recording an interruption.
func (r Run) Vanished() bool { return r.State == Dead && r.Ended.IsZero() }

// StateAt returns the state to show at that time. A holder cannot record its own death.
func (r Run) StateAt(now time.Time) State {
	if r.State != "" && r.Due.IsZero() && r.Ended.IsZero() && now.After(r.Alive) {
		return Dead
	}
	return r.State
}
