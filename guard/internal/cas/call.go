package cas

import (
	"errors"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/record"
)

type verb string

const (
	verbAcquire verb = "acquire"
	verbRenew   verb = "renew"
	verbRelease verb = "release"
	verbBreak   verb = "break"
	verbSave    verb = "save"
)

// call is a request as data, so that another process can apply it. Its JSON is a stored format.
type call struct {
	Verb    verb          `json:"verb"`
	Owner   string        `json:"owner,omitzero"`
	Label   string        `json:"label,omitzero"`
	Trace   string        `json:"trace,omitzero"`
	Permits int           `json:"permits,omitzero"`
	Queue   bool          `json:"queue,omitzero"`
	Slack   time.Duration `json:"slack,omitzero"`
	Refused time.Duration `json:"refused,omitzero"` // see record.Limits; a waiter that dies then costs a turn and not a TTL
	TTL     time.Duration `json:"ttl,omitzero"`     // of the lease, the cool-down or the saved value
	Token   fence.Token   `json:"token,omitzero"`   // of the lease, or the floor of an acquisition
	Value   record.Blob   `json:"value,omitzero"`
	Version guard.Version `json:"version,omitzero"`
	Grace   bool          `json:"grace,omitzero"`

	holderOnly bool // The backend is no Poster, so nobody but the holder may write a taken name.
}

// result is the answer to a call.
type result struct {
	lease    guard.Lease // The caller adds the request and the times.
	version  guard.Version
	err      error
	held     *guard.HeldError // err, if the record has refused an acquisition
	position int              // of the refused owner in the queue, which it may have yet to take; -1 if it gets none

	joinsIn      time.Duration // The owner takes its position only after this pause.
	mayBeGranted bool          // A write or a note of the refused acquisition may still take the name.
}

func (c *call) isAcquisition() bool { return c.Verb == verbAcquire }

// isAbandonment reports whether the call withdraws an owner that has no lease to its knowledge.
func (c *call) isAbandonment() bool { return c.Verb == verbRelease && c.Token == 0 }

// apply carries the call out on r.
func (c *call) apply(r *record.Record, now time.Time) (res result) {
	q := guard.Request{Name: r.Name, Owner: c.Owner, Label: c.Label, Trace: c.Trace, TTL: c.TTL, Places: c.Permits, Queue: c.Queue, Grace: c.Grace}
	l := guard.Lease{Request: q, Token: c.Token, Rest: c.TTL, Value: string(c.Value)}
	switch c.Verb {
	case verbAcquire:
		q.Floor = c.Token
		res.lease, res.err = r.Acquire(q, now, now, record.Limits{Waiters: maxWaiters, Holders: maxHolders, Slack: c.Slack, Refused: c.Refused})
		res.held, _ = errors.AsType[*guard.HeldError](res.err)
		res.position = r.Position(c.Owner)
	case verbRenew:
		res.lease, res.err = r.Renew(l, now, now)
	case verbRelease:
		// If the owner stays retired, or another holds the name, that already defeats its late writes.
		if _, lost := r.Owned(l, now); lost == nil || !r.Retired[c.Owner].Forced && (!c.holderOnly || len(r.Occupants()) == 0) {
			res.err = r.Release(l, now)
		} else if c.Token != 0 {
			res.err = lost
		}
	case verbBreak:
		res.err = r.Break(c.Token, now)
	case verbSave:
		res.version, res.err = r.Save(l, guard.Saved{Value: l.Value, Version: c.Version, Keep: c.TTL}, now)
	}
	return res
}

// outcome reports whether r shows the effect of the call, which was posted at that time by the store's
// clock. It confirms a lease or a value only if r has it, so safety does not depend on the inbox.
func (c *call) outcome(r *record.Record, posted, now time.Time) (res result, shown bool) {
	switch h, ends := r.Holder(c.Owner), posted.Add(c.TTL); {
	case c.Verb == verbBreak:
		return res, (&record.Record{Holders: slices.Clone(r.Holders), CoolDown: r.CoolDown}).Break(c.Token, now) != nil
	case c.Verb == verbSave:
		return result{version: c.Version}, r.Load(now).Version == c.Version
	case c.Verb == verbRelease:
		ended := h == nil && r.Position(c.Owner) < 0 && !r.Retired[c.Owner].Forced
		return res, ended && (!now.Before(ends) || r.CoolDown != nil && r.CoolDown.Owner == c.Owner)
	case h != nil:
		res.lease = guard.Lease{Token: h.Token, Waiters: len(r.Queue) > 0, Time: h.Since, Mark: h.Previous}
		return res, !h.Until.Before(ends) && (c.Verb == verbAcquire || h.Token >= c.Token)
	}
	return res, false
}
