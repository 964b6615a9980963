package compat_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

type fullStore interface {
	guard.Store
	guard.Inspector
	guard.Saver
}

// answer holds the normalised fields of a reply and of an Inspect after it. A field of one holder or
// waiter ends with # and its label.
type answer map[string]string

// player sends the steps of one play to one store.
type player struct {
	store          fullStore
	name           string
	leases         map[string]guard.Lease // It has the last grant of each label.
	highest        fence.Token
	holders, queue []guard.State // They are from the last Inspect.
}

func (p *player) play(ctx context.Context, s step) answer {
	a := answer{}
	err := p.send(ctx, s, a)
	a["outcome"] = "ok"
	if held, ok := errors.AsType[*guard.HeldError](err); ok {
		a["outcome"], a["queued"] = "held", fmt.Sprint(held.Wake != nil)
		p.describe(a, "refusal.%s", held.State)
	} else if lost, ok := errors.AsType[*guard.LostError](err); ok {
		a["outcome"], a["reason"] = "lost", lost.Reason
	} else if errors.Is(err, guard.ErrInvalid) {
		a["outcome"] = "invalid"
	} else if err != nil {
		a["outcome"] = err.Error()
	}
	if err := p.inspect(ctx, a); err != nil {
		a["outcome"] = err.Error()
	}
	return a
}

func (p *player) send(ctx context.Context, s step, a answer) error {
	l := p.leases[s.Label]
	switch s.verb {
	case "acquire", "repeat", "return", "late":
		return p.acquire(ctx, s.Request, a)
	case "renew":
		l.TTL = s.length
		renewed, err := p.store.Renew(ctx, l)
		a["token"], a["waiters"] = p.grantOf(renewed.Token), fmt.Sprint(renewed.Waiters)
		return err
	case "release":
		l.Rest, l.Value = s.length, s.value
		return p.store.Release(ctx, l)
	case "abandon":
		return p.store.Release(ctx, guard.Lease{Request: s.Request})
	case "break":
		return p.store.Break(ctx, p.name, p.shownToken(s.Label))
	case "save":
		v, err := p.store.Save(ctx, l, guard.Saved{Value: s.value, Keep: s.length, Version: guard.Version{Token: l.Token, Count: s.count}})
		a["version"] = fmt.Sprint(p.grantOf(v.Token), "/", v.Count)
		return err
	case "load":
		v, err := p.store.Load(ctx, guard.Lease{Name: p.name})
		a["version"], a["value"], a["keep"] = fmt.Sprint(p.grantOf(v.Version.Token), "/", v.Version.Count), v.Value, minutes(v.Keep)
		return err
	case "list":
		return p.list(ctx, a)
	}
	return nil // The other steps only let time pass.
}

func (p *player) acquire(ctx context.Context, r guard.Request, a answer) error {
	l, err := p.store.Acquire(ctx, r)
	if err != nil {
		return err
	}
	a["waiters"] = fmt.Sprint(l.Waiters)
	if r.Places == 0 {
		a["token"] = fmt.Sprint("repeated=", l.Token == p.leases[r.Label].Token, ",rises=", l.Token >= max(r.Floor, p.highest+guard.TokensPerGrant))
		p.highest = l.Token
	}
	p.leases[r.Label] = l
	return nil
}

func (p *player) list(ctx context.Context, a answer) error {
	var all []guard.State
	err := p.store.List(ctx, func(s guard.State) bool { all = append(all, s); return true })
	if a["entries"] = fmt.Sprint(len(all)); len(all) == 1 {
		p.describe(a, kindOf(all[0])+".%s#list", all[0])
	}
	a["values"] = ""
	return errors.Join(err, p.store.ListSaved(ctx, func(name string, v guard.Saved) bool {
		a["values"] += name + "=" + v.Value
		return true
	}))
}

func (p *player) inspect(ctx context.Context, a answer) (err error) {
	p.holders, p.queue, err = p.store.Inspect(ctx, p.name)
	var holders, waiters []string
	for _, h := range p.holders {
		if _, granted := p.leases[h.Holder]; !granted && !h.Rests {
			waiters, a["waiter.role#"+h.Holder] = append(waiters, h.Holder), "holder"
			continue
		}
		holders = append(holders, labelOf(h)+"/"+kindOf(h))
		p.describe(a, kindOf(h)+".%s#"+labelOf(h), h)
	}
	for _, w := range p.queue {
		waiters, a["waiter.role#"+w.Holder] = append(waiters, w.Holder), "waiter"
		p.describe(a, "waiter.%s#"+w.Holder, w)
	}
	slices.Sort(holders)
	a["holders"], a["queue"] = strings.Join(holders, ","), strings.Join(waiters, ",")
	return err
}

func (p *player) describe(a answer, format string, s guard.State) {
	age := ""
	if d, known := s.HeldFor(); known {
		age = minutes(d)
	}
	for field, v := range map[string]any{
		"name": s.Name, "holder": s.Holder, "trace": s.Trace, "token": p.grantOf(s.Token), "permits": s.Places,
		"left": minutes(s.RetryIn), "age": age, "value": s.Value, "flags": []bool{s.Rests, s.Kept, s.Foreign},
	} {
		a[fmt.Sprintf(format, field)] = fmt.Sprint(v)
	}
}

// grantOf replaces a token by the label of its exclusive grant.
func (p *player) grantOf(token fence.Token) string {
	if token == 0 {
		return ""
	}
	for label, l := range p.leases {
		if l.Token == token && l.Places == 0 {
			return label
		}
	}
	return "other"
}

// shownToken returns the token that Inspect shows for label, or one that belongs to nobody.
func (p *player) shownToken(label string) fence.Token {
	for _, h := range p.holders {
		if labelOf(h) == label {
			return h.Token
		}
	}
	return max(1, p.highest-1)
}

// situation names the kind of holder, and whether there is a queue.
func (p *player) situation() string {
	kind := "free"
	if len(p.holders) > 0 {
		kind = kindOf(p.holders[0])
	}
	if len(p.queue) > 0 {
		return kind + "+queue"
	}
	return kind
}

const coolDownLabel = "cooldown"

func labelOf(s guard.State) string {
	if s.Rests {
		return coolDownLabel
	}
	return s.Holder
}

func kindOf(s guard.State) string {
	switch {
	case s.Value != "":
		return "cached"
	case s.Rests:
		return coolDownLabel
	case s.Places > 0:
		return "shared"
	}
	return "exclusive"
}

// minutes hides the jitter that stores add, and the effect of a floor on the age.
func minutes(d time.Duration) string { return fmt.Sprint(d.Round(time.Minute).Minutes(), "m") }

// mismatches describes the fields that differ. If the stores have diverged, it reports only the cause.
func mismatches(got, want answer) (all []string, diverged bool) {
	text := func(key string) string {
		field, _, _ := strings.Cut(key, "#")
		return fmt.Sprintf("%s is %s, not %s", field, cmp.Or(got[key], "none"), cmp.Or(want[key], "none"))
	}
	for _, key := range []string{"outcome", "holders", "queue"} {
		if got[key] != want[key] {
			return []string{text(key)}, true
		}
	}
	for key, w := range want {
		if g, ok := got[key]; ok && g != w {
			all = append(all, text(key))
		}
	}
	slices.Sort(all)
	return all, false
}
