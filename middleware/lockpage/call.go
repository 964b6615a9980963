package lockpage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/scope"
)

// call is one call under observation, and the context that it goes on with.
type call struct {
	context.Context

	page   *Page
	lock   *lock
	outer  *call // the call in whose work this one was made; nil if there is none
	began  time.Time
	label  string // Other processes know it by this.
	leads  bool   // It is a call of Lead.
	shares bool   // Others may hold the lock beside it.

	// Fields below are protected by record.mu.
	told    bool // that another has the lock
	ended   bool
	granted time.Time
	renewed time.Time
	until   time.Time
	token   fence.Token
	trace   string
	loss    *loss
	behind  *lock // what a call inside this one waits for
}

// callKey has the page in it, so that two in one Guard keep apart.
type callKey struct {
	scope.Key
	page *Page
}

func (c *call) Value(key any) any {
	if key == (callKey{page: c.page}) {
		return c
	}
	return c.Context.Value(key)
}

// String keeps fmt from reading fields that change.
func (c *call) String() string { return fmt.Sprintf("%v.lockpage", c.Context) }

func (p *Page) callOf(ctx context.Context) *call {
	c, _ := ctx.Value(callKey{page: p}).(*call)
	return c
}

// holds reports whether the call has its lock.
func (c *call) holds() bool { return !c.granted.IsZero() && c.loss == nil && !c.ended }

// Begin implements [guard.Observer].
func (p *Page) Begin(ctx context.Context, about guard.Call) context.Context {
	c := &call{Context: ctx, page: p, outer: p.callOf(ctx), began: about.At, label: about.Label, leads: about.Leads, shares: about.Places > 0}
	name := p.shown(about.Name, about.Class)
	r := p.record
	r.mu.Lock()
	defer r.mu.Unlock()
	if o := c.outer; o != nil && o.granted.IsZero() && !o.ended { // it has no work yet that could make calls
		return ctx // the page is there twice, for a Guard and for its class
	}
	r.self = about.Label
	c.lock = r.lock(name, about.Class)
	c.lock.elects = c.lock.elects || about.Leads
	c.lock.calls = append(c.lock.calls, c)
	r.pass(c.lock, r.age(about.At))
	r.count(c, 1, 0)
	return c
}

// Event implements [guard.Observer].
func (p *Page) Event(ctx context.Context, e guard.Event) {
	c := p.callOf(ctx)
	if c == nil {
		return
	}
	r := p.record
	r.mu.Lock()
	defer r.mu.Unlock()
	if e.Trace != "" {
		c.trace = e.Trace
	}
	switch e.Kind {
	case guard.Waiting:
		r.wait(c, e)
	case guard.Granted:
		if !c.granted.IsZero() { // the page is there twice
			return
		}
		r.pass(c.lock, r.age(e.At))
		r.count(c, -1, 1)
		c.granted, c.renewed, c.until, c.token = e.At, e.At, e.Until, e.Token
		c.lock.elsewhere = nil
		c.waitEnded()
	case guard.Renewed:
		c.renewed, c.until = e.At, e.Until
	case guard.Lost:
		r.lost(c, e)
	case guard.RunFailed:
		c.lock.failed = c.failedRun(e)
	case guard.Stale:
		if c.loss != nil {
			c.loss.stale++
		}
	case guard.RenewFailed, guard.HandedOn, guard.ReleaseFailed, guard.OutcomeUnknown: // the end of the call tells of them
	}
}

// wait is told of every holder that a call meets.
func (r *record) wait(c *call, e guard.Event) {
	c.told = true
	r.want(c.lock, r.age(e.At))
	known := c.lock.elsewhere
	if c.lock.holding == 0 && e.Holder != nil && !known.is(e.Holder.State) {
		c.lock.elsewhere = newHolder(e.Holder.State, e.At) // later calls are told what is old by then
	}
	if c.outer != nil && c.outer.holds() {
		c.outer.behind = c.lock
	}
}

func (c *call) waitEnded() {
	if c.outer != nil && c.outer.behind == c.lock {
		c.outer.behind = nil
	}
}

func (r *record) lost(c *call, e guard.Event) {
	onlyCancelled := errors.Is(e.Err, guard.ErrClosed) && e.At.Before(c.until) // A shutdown leaves the lease standing.
	if !c.holds() || onlyCancelled {
		return
	}
	r.pass(c.lock, r.age(e.At))
	r.count(c, 0, -1)
	c.loss = &loss{name: c.lock.name, at: e.At, ttl: e.TTL, bare: e.At}
	if err, ok := errors.AsType[*guard.LostError](e.Err); ok {
		c.loss.reason = err.Reason
	}
	if c.loss.reason == guard.LostMaxHold { // the lease is left to end by itself
		c.loss.bare = c.until
	}
	r.lose(c.loss)
}

// End implements [guard.Observer].
func (p *Page) End(ctx context.Context, o guard.Outcome) {
	c := p.callOf(ctx)
	if c == nil {
		return
	}
	now := time.Now()
	r := p.record
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.ended { // the page is there twice
		return
	}
	l, age := c.lock, r.age(now)
	r.pass(l, age)
	switch {
	case c.granted.IsZero():
		r.count(c, -1, 0)
		c.waitEnded()
	case c.loss != nil:
		c.loss.ended = now
	default:
		r.count(c, 0, -1)
	}
	c.ended, l.before, l.used = true, l.used, age
	if !c.granted.IsZero() {
		l.released = age
		l.forgetFailureBefore(c.token)
	}
	i := slices.Index(l.calls, c)
	l.calls = slices.Delete(l.calls, i, i+1)
	if len(l.calls) == 0 && cap(l.calls) > 16 {
		l.calls = nil // there was a crowd
	}
	r.tally(c, o, age)
}

// tally counts how a call went.
func (r *record) tally(c *call, o guard.Outcome, age time.Duration) {
	l := c.lock
	if c.hasWaited() {
		began := r.age(c.began)
		l.longest.add(age, o.Waited)
		l.wanted = l.wanted.with(began, began+o.Waited)
	}
	t := r.class(l.class)
	t.now(age).add(c, o)
	if !c.granted.IsZero() && c.loss == nil && !c.leads { // else it says nothing of how long the work takes
		l.last.add(o.HeldFor)
		t.last.add(o.HeldFor)
	}
	if d := r.detail(l); d != nil {
		d.tally.now(age).add(c, o)
		d.keep(c, o, age)
	}
}

func (m *minute) add(c *call, o guard.Outcome) {
	m.calls++
	if c.hasWaited() {
		m.waited++
		m.wait.add(o.Waited)
	}
	switch {
	case !c.granted.IsZero():
		m.hold.add(o.HeldFor)
	case c.leads: // Every deploy ends the waits of standbys.
	case o.Result == guard.ResultTimeout, o.Result == guard.ResultCanceled:
		m.gaveUp++
	}
}

// hasWaited reports whether a holder has kept the call waiting, other than as a standby.
func (c *call) hasWaited() bool { return c.told && !c.leads }
