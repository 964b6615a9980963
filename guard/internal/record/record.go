// Package record is the state machine for one name: its holders, queue, cool-down, tokens and saved
// value. It has no clock, no lock and no I/O. Each step is given the store's time, and the caller
// makes the step atomic.
//
// The JSON names of the fields are a stored format; see package cas.
package record

import (
	"encoding/base64"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// Turn is how long a waiter has to claim a name that has become available to it.
const Turn = 300 * time.Millisecond

const (
	waiterGrace = 2 * time.Second // A waiter that is this late in asking again leaves the queue.
	retiredFor  = time.Minute
	maxFloor    = time.Hour
	maxLabel    = 128
)

// Record is the state of a name. With only Name set it is free.
type Record struct {
	Name     string             `json:"name"`
	Highest  fence.Token        `json:"highest,omitzero"` // of the exclusive grants so far
	LastID   fence.Token        `json:"last_id,omitzero"` // see Holder.ID
	Holders  []*Holder          `json:"holders,omitempty"`
	Queue    []*Waiter          `json:"queue,omitempty"`
	CoolDown *Holder            `json:"cool_down,omitzero"` // the grant that left it; Until is its end
	Value    Blob               `json:"value,omitzero"`     // the cached result of the cool-down
	Retired  map[string]Retired `json:"retired,omitempty"`  // by owner
	Saved    Saved              `json:"saved,omitzero"`
	Updated  time.Time          `json:"updated,omitzero"` // It is set by whoever writes the record to a server.

	// Notices is output. Steps append to it, and the caller may deliver and clear it.
	Notices []Notice `json:"-"`
}

// Party is an owner that holds the name or waits for it.
type Party struct {
	Owner   string    `json:"owner"`
	Label   string    `json:"label,omitzero"`
	Trace   string    `json:"trace,omitzero"`
	Permits int       `json:"permits,omitzero"` // 0 for an exclusive lock
	Until   time.Time `json:"until"`
}

// Holder is a grant.
type Holder struct {
	Party
	Token    fence.Token `json:"token"`
	Previous fence.Token `json:"previous,omitzero"` // Record.Highest before the grant
	ID       fence.Token `json:"id,omitzero"`       // It stands for the token of a shared holder, which need not be unique.
	Since    time.Time   `json:"since"`
	Keep     bool        `json:"-"`
	Waited   bool        `json:"-"` // Another owner has queued behind this exclusive grant.
	Foreign  bool        `json:"-"` // Another program holds the name.
}

// Waiter is a position in the queue.
type Waiter struct {
	Party
	Slack  time.Duration `json:"slack,omitzero"` // see Limits
	Called bool          `json:"called,omitzero"`
}

// Retired marks an owner whose late requests are refused.
type Retired struct {
	Until  time.Time `json:"until"`
	Forced bool      `json:"forced,omitzero"`
}

// Notice asks a waiter to try again, or tells a holder with Keep that its name is wanted.
type Notice struct {
	Owner string
	After time.Duration
}

// Blob is text that JSON carries as base64, so that any bytes survive and the size is predictable.
type Blob string

// MarshalText implements [encoding.TextMarshaler].
func (b *Blob) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, []byte(*b)), nil
}

// UnmarshalText implements [encoding.TextUnmarshaler].
func (b *Blob) UnmarshalText(text []byte) error {
	raw, err := base64.StdEncoding.AppendDecode(nil, text)
	*b = Blob(raw)
	return err
}

// Expire removes the leases, waiters and cool-down that have ended. Each step begins with it.
func (r *Record) Expire(now time.Time) {
	r.Holders = slices.DeleteFunc(r.Holders, func(h *Holder) bool { return !now.Before(h.Until) })
	r.Queue = slices.DeleteFunc(r.Queue, func(w *Waiter) bool { return !now.Before(w.Until) })
	if r.CoolDown != nil && !now.Before(r.CoolDown.Until) {
		r.CoolDown, r.Value = nil, ""
	}
}

// Compact is like Expire, and also frees the space of what no step would look at any more.
func (r *Record) Compact(now time.Time) {
	r.Expire(now)
	maps.DeleteFunc(r.Retired, func(_ string, t Retired) bool { return !now.Before(t.Until) })
	if !now.Before(r.Saved.Until) {
		r.Saved.Value = ""
	}
}

// HasValue reports whether r contains a saved value or a cached result.
func (r *Record) HasValue() bool { return r.Saved.Value != "" || r.Value != "" }

// IdleFrom returns the time from which an empty record would give the same answers.
func (r *Record) IdleFrom() time.Time {
	idle := later(r.Updated, later(time.UnixMicro(int64(r.Highest+guard.TokensPerGrant)), r.Saved.VersionUntil))
	for _, h := range r.Occupants() {
		idle = later(idle, h.Until)
	}
	for _, w := range r.Queue {
		idle = later(idle, w.Until)
	}
	for _, t := range r.Retired {
		idle = later(idle, t.Until)
	}
	return idle
}

// Occupants returns the holders, followed by the cool-down.
func (r *Record) Occupants() []*Holder {
	if r.CoolDown == nil {
		return r.Holders
	}
	return append(slices.Clip(r.Holders), r.CoolDown)
}

// Holder returns the grant of owner, or nil.
func (r *Record) Holder(owner string) *Holder {
	for _, h := range r.Holders {
		if h.Owner == owner && !h.Foreign {
			return h
		}
	}
	return nil
}

func micros(t time.Time) fence.Token { return fence.Token(t.UnixMicro()) }

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
