package lottery

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// ground is where a play takes place.
type ground interface {
	// open returns the store of a Guard, and what its work does besides.
	open(i int, s Settings) (guard.Store, func(context.Context), error)
	// happen lets a fault happen to a Guard, to some or to all, and returns what it
	// did once it is over or ctx ends.
	happen(ctx context.Context, r *rand.Rand, f world.Fault, to int) (did string, err error)
	// stallNext stalls the connection of a Guard on which something travels next.
	stallNext(to int, d link.Direction) stalled
	// heal ends what still goes wrong.
	heal()
	// paused is for how long the machine stood still since a moment.
	paused(since time.Time) time.Duration
}

// game is a play that is on.
type game struct {
	*Play

	ground ground
	began  time.Time
	idle   int // goroutines of the lock before the first call
	guards []*guard.Guard
	uses   []func(context.Context)
	leases []*leases // of each Guard
	lives  []process

	inspector guard.Inspector // It is the judge's own client.

	mu       sync.Mutex
	log      []string
	visits   []*visit
	made     []*visit // by their number
	troubles []*trouble
	last     map[string]*visit // who came last to each name
	tokens   map[string]fence.Token
	grants   int           // how often work began
	keeps    int           // calls that needed no request, since their Guard had kept the name
	overs    int           // names that went from one Guard to another
	turns    int           // of them, and names that a Guard began to keep
	heir     int           // the last Guard that did
	turn     chan struct{} // closed at the next one
	found    []Finding

	sightings map[string]sighting // It has the latest one of each owner.
}

// Finding is something that must not be.
type Finding struct{ Kind, What string }

// trouble is an event that came about.
type trouble struct {
	fault    world.Fault
	whom     int       // the Guard that it hits, or everyone
	from, to time.Time // to is zero while it lasts
}

// everyone is for all Guards.
const everyone = -1

// over reports whether t was over by a time.
func (t *trouble) over(by time.Time) bool { return !t.to.IsZero() && t.to.Before(by) }

// hits reports whether t concerns the Guard with this number.
func (t *trouble) hits(guard int) bool { return t.whom == guard || t.whom == everyone }

// process is what a Guard lives in.
type process struct {
	life context.Context
	end  context.CancelCauseFunc
	died time.Time // zero if it did not

	closed bool // Close has returned nil, which means that nothing is left.
}

var (
	errOver = errors.New("the play is over")
	errDead = errors.New("the process is dead")
)

// slow is an observer that takes its time.
type slow struct{}

const observing = 5 * time.Millisecond

// isObserved reports whether the Guard with this number has the slow observer.
func isObserved(guard int) bool { return guard%2 == 1 }

func (slow) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }
func (slow) Event(context.Context, guard.Event)                      { time.Sleep(observing) }
func (slow) End(context.Context, guard.Outcome)                      {}

func newGame(p *Play, on ground) *game {
	return &game{
		Play: p, ground: on, began: time.Now(), turn: make(chan struct{}),
		last: map[string]*visit{}, tokens: map[string]fence.Token{}, sightings: map[string]sighting{},
	}
}

// play returns once all is over.
func (g *game) play() error {
	for i, s := range g.Guards {
		store, uses, err := g.ground.open(i, s)
		if err != nil {
			return err
		}
		options := s.options()
		if isObserved(i) {
			options = append(options, guard.Observe(slow{}))
		}
		g.leases = append(g.leases, newLeases())
		locks, err := guard.New(guard.Stack(store, g.leases[i].layer), options...)
		if err != nil {
			return err
		}
		g.guards, g.uses = append(g.guards, locks), append(g.uses, uses)
	}
	store, _, err := g.ground.open(judgeClient, Settings{})
	if err != nil {
		return err
	}
	g.inspector, _ = guard.As[guard.Inspector](store)
	g.idle = background()
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	var calls, events sync.WaitGroup
	for range g.Guards {
		life, end := context.WithCancelCause(ctx)
		g.lives = append(g.lives, process{life: life, end: end})
	}
	for i := range g.Calls {
		calls.Go(func() { g.caller(g.lives[g.Calls[i].Guard].life, &g.Calls[i]) })
	}
	for _, e := range g.Events {
		events.Go(func() { g.event(ctx, e) })
	}
	all := make(chan struct{})
	go func() { calls.Wait(); close(all) }()
	if !within(all, g.lasts()) && !g.outlastRestart(all) {
		g.say("the play is over for all who still wait")
		cancel(errOver)
		within(all, stuck)
	}
	g.judge()
	g.judgeLeft()
	g.close()
	cancel(errOver)
	events.Wait()
	g.ground.heal()
	g.look()
	g.judgeOrphans()
	g.judgeNames()
	return nil
}

// lasts is when every call has had its chance. On real servers nobody waits for that.
func (g *game) lasts() time.Duration {
	if g.On.real() {
		return 2 * time.Second
	}
	sum := time.Duration(2+len(g.Events)) * time.Hour
	for _, c := range g.Calls {
		sum += time.Duration(c.Times) * (c.Pause + terms*c.Works + 2*downFor)
	}
	return sum
}

// outlastRestart lets the calls go on until a crashed server or a frozen client has been back for the
// length of a play. It reports whether they ended by then.
func (g *game) outlastRestart(calls <-chan struct{}) bool {
	recent := func() bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		return slices.ContainsFunc(g.troubles, func(t *trouble) bool {
			return (t.fault == Crash || t.fault == SessionEnds) && !t.over(time.Now().Add(-g.lasts()))
		})
	}
	for g.On.swaps() && recent() {
		if within(calls, 100*time.Millisecond) {
			return true
		}
	}
	return false
}

func within(done <-chan struct{}, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-done:
		return true
	case <-t.C:
		return false
	}
}

func (s Settings) options() []guard.Option {
	list := []guard.Option{guard.TTL(s.TTL)}
	if s.MaxHold > 0 {
		list = append(list, guard.MaxHold(s.MaxHold))
	}
	if s.Wait > 0 {
		list = append(list, guard.Wait(s.Wait))
	}
	if s.ReleaseWithin > 0 || s.Behind {
		list = append(list, guard.ReleaseWithin(s.ReleaseWithin))
	}
	if s.Keep > 0 {
		list = append(list, guard.Keep(s.Keep))
	}
	if s.NoWait {
		list = append(list, guard.NoWait())
	}
	if s.MaxWaiters > 0 {
		list = append(list, guard.MaxWaiters(s.MaxWaiters))
	}
	return list
}

// slack is how much longer than it should a thing may take that began at a moment.
func (g *game) slack(since time.Time) time.Duration {
	return scales[g.On].slack + g.ground.paused(since)
}

func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

func (g *game) say(format string, args ...any) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sayLocked(format, args...)
}

func (g *game) sayLocked(format string, args ...any) {
	g.log = append(g.log, fmt.Sprintf("%10.3f s  ", time.Since(g.began).Seconds())+fmt.Sprintf(format, args...))
}

// wrong notes a finding of a kind.
func (g *game) wrong(kind, format string, args ...any) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.wrongLocked(kind, format, args...)
}

func (g *game) wrongLocked(kind, format string, args ...any) {
	f := Finding{kind, fmt.Sprintf(format, args...)}
	g.found = append(g.found, f)
	g.sayLocked("WRONG: %s: %s", f.Kind, f.What)
}
