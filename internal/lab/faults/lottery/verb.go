package lottery

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/lab/faults/client"
)

// terms is how often a leader whose leadership was lost leads again.
const terms = 3

// one reports whether a verb is for one caller at a time, whatever the Guard allows.
func (v Verb) one() bool { return v == Lead || v == OncePer || v == Remember }

// names are those that c holds while it works. Jobs and values have names of their own.
func (c Call) names() []string {
	switch c.Verb {
	case OncePer:
		return []string{"job/" + names[c.Name]}
	case Remember:
		return []string{"value/" + names[c.Name]}
	case All:
		wanted := []string{names[c.Name]}
		for i := range 1 + c.More {
			if other := names[(c.Also+i)%len(names)]; other != wanted[0] {
				wanted = append(wanted, other)
			}
		}
		return wanted
	case Do, Try, Acquire, Lead:
	}
	return []string{names[c.Name]}
}

func (c Call) wants(name string) bool { return slices.Contains(c.names(), name) }

// meets reports whether c and o want a name in common.
func (c Call) meets(o Call) bool { return slices.ContainsFunc(c.names(), o.wants) }

// name is one of those that v wants.
func (g *game) name(v *visit, parts ...string) guard.Name {
	locks := g.guards[v.Guard]
	if v.Places > 0 {
		locks = locks.With(guard.AtMost(v.Places))
	}
	name := locks.Name(parts...)
	if v.Wait > 0 {
		name = name.Wait(v.Wait)
	}
	return name
}

func (g *game) call(v *visit) (err error) {
	defer func() {
		if p := recover(); p != nil {
			if e, is := p.(error); !is || !errors.Is(e, client.ErrHook) {
				panic(p)
			}
			v.panicked, err = true, client.ErrHook
		}
	}()
	name := g.name(v, names[v.Name])
	work := func(ctx context.Context) error { return g.work(ctx, v, name) }
	ran := !v.entered.IsZero()
	switch v.Verb {
	case Try:
		ran, err = guard.Try(v.ctx, name, work)
	case OncePer:
		name = g.name(v, "job", names[v.Name])
		ran, err = guard.OncePer(v.ctx, name, g.period(v.Call), work)
	case Remember:
		name = g.name(v, "value", names[v.Name])
		v.value, err = guard.Remember(v.ctx, name, g.Period, func(ctx context.Context) (int, error) { return v.number, work(ctx) })
		return err
	case Lead:
		return guard.Lead(v.ctx, name, func(ctx context.Context) error {
			defer g.resign(v)
			return work(ctx)
		})
	case All:
		all := []guard.Name{name} // It is there twice.
		for _, wanted := range v.names() {
			all = append(all, g.name(v, wanted))
		}
		return guard.All(v.ctx, all, work)
	case Acquire:
		held, err := guard.Acquire(v.ctx, name)
		if err != nil {
			return err
		}
		result := work(held.Context())
		return errors.Join(result, held.Release())
	case Do:
		return guard.Do(v.ctx, name, work)
	}
	if ran != !v.entered.IsZero() {
		g.wrong("a call does not know whether it ran", "%v: %v", v, ran)
	}
	return err
}

// resign ends a term of a leader. If the leadership was lost v goes on as one who waits
// for the next term, and the term becomes a visit of its own.
func (g *game) resign(v *visit) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if v.lost == nil || !v.ended.IsZero() || v.ctx.Err() != nil {
		return
	}
	term := *v
	term.back, term.err = v.left, errors.Join(v.result, v.lost)
	g.visits = append(g.visits, &term)
	for name, last := range g.last {
		if last == v {
			g.last[name] = &term
		}
	}
	v.asked, v.entered, v.left, v.lost, v.result = v.left, time.Time{}, time.Time{}, nil, nil
}

// waitsAgain reports whether the leadership of v was lost in the moment between the end of its
// work and Lead's look at it, or whether only the release after failed work has shown the loss.
// Then Lead waits for the next term, though v did not resign.
func (g *game) waitsAgain(v *visit) bool {
	if v.Verb != Lead || v.lost != nil {
		return false
	}
	cause := context.Cause(v.work)
	justLost := errors.Is(cause, guard.ErrLost) && !errors.Is(cause, errGroup)
	return justLost || v.result != nil && g.leases[v.Guard].releaseFoundLost(v.owner)
}

// work is what v does under the name.
func (g *game) work(ctx context.Context, v *visit, name guard.Name) (err error) {
	g.enter(ctx, v)
	defer func() { g.leave(v, err) }()
	if v.Nests {
		err := guard.Do(ctx, name, func(context.Context) error { return errHarness })
		if !errors.Is(err, guard.ErrNested) && ctx.Err() == nil {
			g.wrong("a name inside itself is not refused", "%v: %v", v, err)
		}
	}
	g.uses[v.Guard](ctx)
	if v.terms > terms { // else a leader whose holds are short would never end
		return nil
	}
	if v.Deaf {
		time.Sleep(v.Works)
	} else if !sleep(ctx, v.Works) {
		return context.Cause(ctx)
	}
	if v.Fails {
		return errWork
	}
	return nil
}
