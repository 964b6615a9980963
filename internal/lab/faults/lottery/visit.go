package lottery

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// visit is one call of package guard. Times are zero if it did not come so far.
type visit struct {
	*Call

	asked, entered, left, back time.Time

	ctx      context.Context // of the caller
	ended    time.Time       // when ctx did
	terms    int             // how often its work began; more than once only with Lead
	number   int             // from 1; what Remember keeps
	value    int             // what Remember returned
	work     context.Context // of the work
	owner    string          // of the grant, if it has a token
	kept     bool            // its Guard had kept the lease
	result   error           // of the work
	lost     error           // why the work's context had ended by the end of the work, if the lease did
	err      error
	panicked bool
}

var (
	errWork    = errors.New("the work failed")
	errGone    = errors.New("the caller went away")
	errGroup   = fmt.Errorf("a group of calls ended: %w", &guard.LostError{Name: "another", Reason: guard.LostGone})
	errHarness = errors.New("this is no error of the lock")
)

// caller makes the visits of a call, one after the other.
func (g *game) caller(over context.Context, c *Call) {
	if !sleep(over, c.Begin) {
		return
	}
	for range c.Times {
		g.visit(over, c)
		if !sleep(over, c.Pause) {
			return
		}
	}
}

func (g *game) visit(over context.Context, c *Call) {
	v := &visit{Call: c}
	ctx, cancel := context.WithCancelCause(over)
	defer cancel(nil)
	switch {
	case c.Limit > 0 && c.Cancelled:
		cause := errGone
		if c.Limit%2 == 0 { // the loss of another lock, as errgroup passes it on
			cause = errGroup
		}
		defer time.AfterFunc(c.Limit, func() { cancel(cause) }).Stop()
	case c.Limit > 0:
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, c.Limit)
		defer stop()
	}
	defer context.AfterFunc(ctx, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		v.ended = time.Now()
	})()
	v.ctx = ctx
	g.mu.Lock()
	v.asked = time.Now()
	g.visits, g.made = append(g.visits, v), append(g.made, v)
	v.number = len(g.made)
	g.sayLocked("%v asks", v)
	g.mu.Unlock()
	err := g.call(v)
	g.mu.Lock()
	defer g.mu.Unlock()
	v.err, v.back = err, time.Now()
	if ctx.Err() != nil && v.ended.IsZero() {
		v.ended = v.back
	}
	g.sayLocked("%v is back: %v", v, err)
}

// enter checks what must be true when work begins.
func (g *game) enter(ctx context.Context, v *visit) {
	g.mu.Lock()
	defer g.mu.Unlock()
	grant, _ := fence.Require(ctx)
	v.entered, v.work, v.owner = time.Now(), ctx, grant.Owner
	v.terms++
	g.grants++
	g.sayLocked("%v works with token %d", v, fence.From(ctx))
	for _, name := range v.names() {
		g.insideLocked(v, name)
		if token := fence.For(ctx, name); v.Places == 0 {
			g.tokenLocked(v, name, token)
			g.freeLocked(v, name)
			g.freshLocked(v, token)
			g.givesUpLocked(v, name)
		} else if token != 0 {
			g.wrongLocked("those who hold a name together have a token", "%v: %d", v, token)
		}
	}
	g.keptLocked(v)
}

// beginsLateLocked reports whether the lease of v may have ended between its grant and the beginning of the work.
func (g *game) beginsLateLocked(v *visit) bool {
	asked := g.leased(v)
	if v.plain() && v.owner != "" { // The request that was granted is known.
		asked = g.leases[v.Guard].get(v.owner).sent
	}
	return v.work.Err() != nil || g.voidLocked(asked)
}

// insideLocked checks who holds a name beside v, which has just got it: nobody but
// those who let others in, and no more than the largest of their limits.
func (g *game) insideLocked(v *visit, name string) {
	if g.beginsLateLocked(v) {
		return
	}
	inside, most := 1, v.Places
	for _, o := range g.visits {
		holdsIt := o != v && o.wants(name) && o.works()
		if !holdsIt || g.voidLocked(g.leased(o)) {
			continue
		}
		inside, most = inside+1, max(most, o.Places)
		if v.Places == 0 || o.Places == 0 {
			g.wrongLocked(twoHolders, "%v, and %v", o, v)
		}
	}
	if inside > max(most, 1) {
		g.wrongLocked("more hold a name than may", "%d instead of %d: %v", inside, most, v)
	}
}

// tokenLocked checks that the token of v, which holds a name alone, is above all others.
func (g *game) tokenLocked(v *visit, name string, token fence.Token) {
	last := g.last[name]
	g.last[name] = v
	if last != nil {
		sameLease := v.plain() && last.plain() && v.owner == last.owner
		askedAfterwards := !last.back.IsZero() && !v.asked.Before(last.back)
		v.kept = sameLease && askedAfterwards
		if v.kept {
			g.keeps++
			if !last.kept {
				g.turnLocked(v)
			}
		}
		mayFall := g.beginsLateLocked(v) || g.voidLocked(g.leased(last)) || g.disorderedLocked()
		if token <= g.tokens[name] && !mayFall {
			g.wrongLocked("a token does not rise", "%v has %d after %v with %d", v, token, last, g.tokens[name])
		}
		if last.Guard != v.Guard && v.asked.Before(last.left) {
			g.overs++
			g.turnLocked(v)
		}
	}
	g.tokens[name] = max(g.tokens[name], token)
}

func (g *game) turnLocked(v *visit) {
	g.turns, g.heir = g.turns+1, v.Guard
	close(g.turn)
	g.turn = make(chan struct{})
}

func (g *game) leave(v *visit, err error) {
	limit := g.Guards[v.Guard].MaxHold
	slack := g.slack(v.entered)
	g.mu.Lock()
	defer g.mu.Unlock()
	v.left, v.result = time.Now(), err
	if cause := context.Cause(v.work); errors.Is(cause, guard.ErrLost) && !errors.Is(cause, errGroup) {
		v.lost = cause
	}
	g.sayLocked("%v is done: %v", v, err)
	if held := v.left.Sub(v.entered); limit > 0 && held-slack > limit && v.work.Err() == nil {
		g.wrongLocked("MaxHold does not end a hold", "%v held for %v", v, held)
	}
}

// since is from when v may hold a lease: some verbs do before their work begins.
func (v *visit) since() time.Time {
	if v.Verb == All || v.Verb == OncePer {
		return v.asked
	}
	return v.entered
}

// works reports whether v holds its name by what its work can see.
func (v *visit) works() bool { return !v.entered.IsZero() && v.left.IsZero() && v.work.Err() == nil }

func (v *visit) String() string {
	return fmt.Sprintf("guard %d %s %s", v.Guard, v.Verb, strings.Join(v.names(), " and "))
}
