package runs

import "time"

// Job is what package job stores beside the runs. A record of OncePer has none.
type Job struct {
	Cursors     []Cursor  `json:"schedules,omitempty"` // The first was deployed or served last.
	Open        Open      `json:"open,omitzero"`
	LastSuccess time.Time `json:"last_success,omitzero"`

	// Horizon is the newest due time that has dropped out of the history. Nothing up to it is run.
	Horizon time.Time `json:"horizon,omitzero"`

	// Since is when this record began. Due times up to it may have begun under one that was lost.
	Since     time.Time `json:"since,omitzero"`
	Forgotten bool      `json:"forgotten,omitempty"` // That one was deleted on purpose.

	// The later one of Pause.At and Resumed orders the calls of Pause and Resume, so that no replica writes back
	// an earlier one. A Pause also sets Resumed if its At would not be later than the call before.
	Pause   Pause     `json:"pause,omitzero"`
	Resumed time.Time `json:"resumed,omitzero"`
}

// Pause says who has paused a job, and when.
type Pause struct {
	By string    `json:"by"`
	At time.Time `json:"at"`

	// A replica has written it back after a lost record, and cannot know whether it had ended.
	Doubtful bool `json:"doubtful,omitempty"`
}

// Cursor is the progress of one schedule. A job has several during a deploy that changes it.
type Cursor struct {
	ID    string    `json:"id"`            // a fingerprint of the schedule
	Text  string    `json:"text"`          // such as "30 2 * * * (Europe/Berlin)"
	After time.Time `json:"after"`         // Due times up to this one are dealt with.
	Next  time.Time `json:"next,omitzero"` // the first one that is not, for readers who lack the schedule

	Polled bool `json:"polled,omitempty"` // RunDue serves it, so it may be in use although nobody takes its due times promptly.
}

// Open is the due time that is attempted again at At, unless an attempt is still in progress.
type Open struct {
	Due      time.Time `json:"due"`
	Began    time.Time `json:"began"`             // the first attempt
	At       time.Time `json:"retry_at,omitzero"` // zero if an interruption is to be repeated at once
	Attempts int       `json:"attempts"`
	Failures int       `json:"failures,omitempty"` // The other attempts were interrupted.

	Stops  int  `json:"stops,omitempty"`  // Of those, the orderly stops and manual repeats, which count against no limit.
	Repeat bool `json:"repeat,omitempty"` // At ends the pause after an interruption, and is no retry of a failure.
}

// Phase says how far an open due time has come. It is derived from the fields of [Open], and is not stored.
type Phase uint8

// The phases of an open due time.
const (
	None      Phase = iota // No due time is open, though the last attempt that one was allowed may be in progress.
	NotBegun               // A replica has chosen it, but the start of its first attempt is not recorded, or was taken back.
	Attempted              // An attempt is in progress, or was interrupted and is to be repeated at once.
	RepeatAt               // A call inside the attempt has interrupted it, and it is repeated at [Open.At].
	RetryAt                // The option Retry grants another attempt at [Open.At], unless a newer due time comes first.
)

// Phase returns the phase of o.
func (o Open) Phase() Phase {
	switch {
	case o.Due.IsZero():
		return None
	case o.Attempts == 0:
		return NotBegun
	case o.At.IsZero():
		return Attempted
	case o.Repeat:
		return RepeatAt
	default:
		return RetryAt
	}
}

// IsDelayed reports whether the next attempt waits until [Open.At].
func (p Phase) IsDelayed() bool { return p == RepeatAt || p == RetryAt }
