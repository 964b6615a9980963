package record

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// Inspect is the step for [guard.Inspector.Inspect].
func (r *Record) Inspect(now time.Time) (holders, queue []guard.State) {
	r.Expire(now)
	for _, h := range r.Occupants() {
		holders = append(holders, r.describe(h, now))
	}
	for _, w := range r.Queue {
		queue = append(queue, r.state(w.Party, now))
	}
	return holders, queue
}

// Blocker describes the cool-down, or else the lease that ends first. Call Expire first.
func (r *Record) Blocker(now time.Time) guard.State {
	switch {
	case r.CoolDown != nil:
		return r.describe(r.CoolDown, now)
	case len(r.Holders) == 0:
		return r.state(Party{}, now)
	}
	s := r.describe(slices.MinFunc(r.Holders, func(a, b *Holder) int { return a.Until.Compare(b.Until) }), now)
	if s.Places > 0 { // Shared holders have no fencing token.
		s.Token, s.Places = 0, 0
	}
	return s
}

func (r *Record) state(p Party, now time.Time) guard.State {
	return guard.State{Name: r.Name, Holder: p.Label, Trace: p.Trace, Places: p.Permits, Time: now, Mark: r.Highest}
}

func (r *Record) describe(h *Holder, now time.Time) guard.State {
	s := r.state(h.Party, now)
	s.Token, s.RetryIn, s.Kept, s.Foreign = cmp.Or(h.ID, h.Token), h.Until.Sub(now), h.Keep, h.Foreign
	if !h.Foreign {
		s.Age = max(now.Sub(h.Since), 1)
	}
	if h == r.CoolDown {
		s.Rests, s.Value, s.Places = true, string(r.Value), 0
	}
	return s
}

// Break is the step for [guard.Inspector.Break].
func (r *Record) Break(token fence.Token, now time.Time) error {
	r.Expire(now)
	all := r.Occupants()
	switch at := slices.IndexFunc(all, func(h *Holder) bool { return h.owns(token) }); {
	case len(all) == 0:
		return &guard.LostError{Name: r.Name, Token: token, Reason: guard.LostGone}
	case at < 0:
		return &guard.LostError{Name: r.Name, Token: token, Reason: guard.LostTaken}
	case all[at] == r.CoolDown:
		r.CoolDown, r.Value = nil, ""
	default:
		h := all[at]
		if h.Keep {
			r.notify(h.Owner, 0)
		}
		r.retire(h.Owner, Retired{Until: later(now.Add(retiredFor), h.Until), Forced: true})
		r.remove(h)
	}
	r.callFirst(now)
	return nil
}

func (h *Holder) owns(token fence.Token) bool {
	first := cmp.Or(h.ID, h.Token)
	return !h.Foreign && token < first+guard.TokensPerGrant && (token >= first || h.Keep && token > first-guard.KeptTokens)
}
