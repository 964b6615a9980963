package record

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// Limits adapts Acquire to a store. The zero value limits nothing.
type Limits struct {
	Waiters int           // A further request is refused without a position in the queue.
	Holders int           // It caps the permits of a request.
	Slack   time.Duration // The caller is this slow to react, which lengthens its turn.

	// Refused is set if the caller already has a refusal with this RetryIn. It may then only join the queue.
	Refused time.Duration
}

// Acquire is the step for [guard.Store.Acquire]. The lease counts from sent, by the caller's clock.
func (r *Record) Acquire(q guard.Request, sent, now time.Time, limits Limits) (guard.Lease, error) {
	switch r.Expire(now); {
	case q.Floor > micros(now.Add(maxFloor)):
		return guard.Lease{}, fmt.Errorf("%w: floor %d is more than 1h ahead", guard.ErrInvalid, q.Floor)
	case r.IsRetired(q.Owner, now):
		return guard.Lease{}, &guard.LostError{Name: r.Name, Reason: guard.LostGone}
	}
	q.Label = q.Label[:min(len(q.Label), maxLabel)]
	p, ttl := Party{Owner: q.Owner, Label: q.Label, Trace: q.Trace, Permits: q.Places}, q.TTL
	if limits.Holders > 0 {
		p.Permits = min(p.Permits, limits.Holders)
	}
	if q.Keep = q.Keep && q.Places == 0; q.Keep {
		ttl = min(ttl, guard.KeptTTL)
	}
	h := r.Holder(q.Owner)
	switch {
	case h != nil:
	case r.Value != "": // The waiters want to read it too.
		r.dequeue(q.Owner)
		r.notifyFirst()
		return guard.Lease{}, r.Refusal(now)
	case limits.Refused > 0, r.Blocks(q.Owner, p.Permits):
		r.callFirst(now)
		held := r.Refusal(now)
		if q.Queue {
			r.enqueue(p, held, now, limits)
		}
		if limits.Refused > 0 { // The name may have become free since, and the caller may be dead.
			r.callFirst(now)
		}
		return guard.Lease{}, held
	default:
		h = r.grant(p, q, now)
	}
	h.Until = later(h.Until, now.Add(ttl))
	return guard.Lease{
		Request: q, Token: h.Token, Since: sent, Until: guard.Until(sent, ttl), Waiters: len(r.Queue) > 0,
		Time: h.Since, Mark: h.Previous,
	}, nil
}

func (r *Record) admits(permits int) bool {
	return r.CoolDown == nil && (len(r.Holders) == 0 || r.Holders[0].Permits > 0 && len(r.Holders) < permits)
}

func (r *Record) grant(p Party, q guard.Request, now time.Time) *Holder {
	h := &Holder{Party: p, Token: micros(now), Previous: r.Highest, Since: now, Keep: q.Keep}
	if p.Permits == 0 {
		h.Token = max(h.Token, q.Floor, r.Highest+guard.TokensPerGrant)
		r.Highest = h.Token
	} else { // IDs rise with time, so that they do not repeat in a new record, but stay far below tokens.
		h.ID = max(r.LastID+guard.TokensPerGrant, micros(now)/1000*guard.TokensPerGrant)
		r.LastID = h.ID
	}
	r.Holders = append(r.Holders, h)
	r.dequeue(p.Owner)
	r.callFirst(now) // There may be another permit.
	return h
}

// Refusal describes what keeps a request out. Call Expire first.
func (r *Record) Refusal(now time.Time) *guard.HeldError {
	held := &guard.HeldError{State: r.Blocker(now)}
	if held.Kept {
		r.notify(r.Holders[0].Owner, 0)
	}
	return held
}

// Renew is the step for [guard.Store.Renew].
func (r *Record) Renew(l guard.Lease, sent, now time.Time) (guard.Lease, error) {
	h, err := r.Owned(l, now)
	if err != nil {
		return guard.Lease{}, err
	}
	if l.Token > h.Token && l.Token > micros(now.Add(maxFloor)) {
		return guard.Lease{}, fmt.Errorf("%w: token %d is more than 1h ahead", guard.ErrInvalid, l.Token)
	}
	h.Token, h.Until = max(h.Token, l.Token), later(h.Until, now.Add(l.TTL))
	if h.Permits == 0 {
		r.Highest = max(r.Highest, h.Token)
	}
	l.Token, l.Since, l.Until, l.Waiters = h.Token, sent, guard.Until(sent, l.TTL), len(r.Queue) > 0
	return l, nil
}

// Release is the step for [guard.Store.Release].
func (r *Record) Release(l guard.Lease, now time.Time) error {
	h, err := r.Owned(l, now)
	r.remove(h)
	r.dequeue(l.Owner)
	switch {
	case err != nil || l.Token == 0:
		r.retire(l.Owner, Retired{Until: now.Add(retiredFor)})
	case l.Rest > 0:
		h.Until, h.Keep = now.Add(l.Rest), false
		r.CoolDown, r.Value = h, Blob(l.Value)
		r.notifyFirst()
	}
	r.callFirst(now)
	if l.Token == 0 {
		return nil
	}
	return err
}

// Dismiss ends the grant or the wait of an owner, and refuses its late requests. Unlike Release it
// does not start the next waiter's turn, so it may be applied to a copy that is never stored.
func (r *Record) Dismiss(owner string, now time.Time) {
	r.remove(r.Holder(owner))
	r.dequeue(owner)
	if !r.IsRetired(owner, now) {
		r.retire(owner, Retired{Until: now.Add(retiredFor)})
	}
}

// Owned returns the grant of l's owner, or an error that says why there is none.
func (r *Record) Owned(l guard.Lease, now time.Time) (*Holder, error) {
	r.Expire(now)
	if h := r.Holder(l.Owner); h != nil {
		return h, nil
	}
	lost := &guard.LostError{Name: r.Name, Token: l.Token, Reason: guard.LostGone}
	switch {
	case r.Retired[l.Owner].Forced:
		lost.Reason = guard.LostForced
	case r.CoolDown != nil, len(r.Holders) > 0 && r.Holders[0].Permits == 0:
		lost.Reason = guard.LostTaken
	}
	return nil, lost
}

func (r *Record) remove(h *Holder) {
	if at := slices.Index(r.Holders, h); at >= 0 {
		r.Holders = slices.Delete(r.Holders, at, at+1)
	}
}

// IsRetired reports whether the requests of owner are refused as late.
func (r *Record) IsRetired(owner string, now time.Time) bool {
	return now.Before(r.Retired[owner].Until)
}

func (r *Record) retire(owner string, t Retired) {
	if r.Retired == nil {
		r.Retired = map[string]Retired{}
	}
	r.Retired[owner] = t
}
