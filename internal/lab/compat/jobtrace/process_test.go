//go:build jobtrace

package jobtrace_test

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/internal/scope"
)

// fault is the state of a process's link.
type fault int32

const (
	healthy fault = iota
	refusing
	silent
	lossy
	slow
	slowAcquire
	noSaves
	noLock
	unsupported
	dead
)

// process is one life of a replica or an operator, and is that one's store and observer.
type process struct {
	w      *world
	id     string
	skew   atomic.Int64
	fault  atomic.Int32
	locks  *guard.Guard
	name   guard.Name
	cancel context.CancelFunc
}

// dice returns numbers that depend only on the seed, the process, the purpose and the time. So no two goroutines
// race for a draw.
func (p *process) dice(purpose string) *rand.Rand {
	sum := fnv.New64a()
	fmt.Fprint(sum, p.w.seed, p.id, purpose)
	return rand.New(rand.NewPCG(sum.Sum64(), uint64(time.Now().UnixNano())))
}

// breakFor sets a fault, which ends after d.
func (p *process) breakFor(f fault, d time.Duration) {
	if p.fault.CompareAndSwap(int32(healthy), int32(f)) {
		p.w.spawn(func() {
			sleep(p.w.ctx, d)
			p.fault.CompareAndSwap(int32(f), int32(healthy))
		})
	}
}

func (p *process) kill() {
	p.fault.Store(int32(dead))
	p.cancel()
}

func sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// send gives each request and each answer a delay of its own, so that no two meet at one instant.
func send[T any](ctx context.Context, p *process, verb, args string, request func(*memstore.Store) (T, error)) (none T, _ error) {
	f := fault(p.fault.Load())
	if f == dead {
		if verb == "release" {
			return none, nil // The lease stays, and the Guard stops trying.
		}
		return none, guard.ErrUnavailable
	}
	if ctx.Err() != nil {
		return none, context.Cause(ctx)
	}
	// The engine withdraws unanswered requests in the background, and in any order.
	if isWithdrawal := verb == "release" && args == "0 0s"; !isWithdrawal {
		p.w.note(p.id+" "+verb, "%s", args)
	}
	dice := p.dice(verb)
	delay := func() time.Duration {
		d := 100*time.Microsecond + time.Duration(dice.Int64N(int64(3*time.Millisecond)))
		if f == slow || f == slowAcquire && verb == "acquire" {
			d += 700 * time.Millisecond
		}
		return d
	}
	isLost := func() bool { return f == lossy && dice.IntN(4) == 0 }
	if f == silent {
		return none, errors.Join(guard.ErrUnavailable, sleep(ctx, 20*time.Second+delay()))
	}
	if err := sleep(ctx, delay()); err != nil {
		return none, err
	}
	switch {
	case f == unsupported:
		return none, guard.ErrUnsupported
	case f == refusing, f == noSaves && verb == "save", f == noLock && verb == "acquire", isLost():
		return none, guard.ErrUnavailable
	}
	answer, err := request(p.w.store.Load())
	if verb == "save" && p.w.trapSave(p, dice) {
		return none, guard.ErrUnavailable
	}
	if p.w.deafStore {
		ctx = context.WithoutCancel(ctx)
	}
	if err := sleep(ctx, delay()); err != nil {
		return none, err
	}
	if isLost() {
		return none, guard.ErrUnavailable
	}
	return answer, err
}

func (p *process) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	return send(ctx, p, "acquire", fmt.Sprint(r.Name, r.TTL, r.Queue, r.Keep, r.Trace != ""), func(s *memstore.Store) (guard.Lease, error) {
		l, err := s.Acquire(context.Background(), r)
		if held, ok := errors.AsType[*guard.HeldError](err); ok {
			held.Skew = p.w.leaseSkew
		}
		return l, err
	})
}

func (p *process) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	return send(ctx, p, "renew", fmt.Sprint(l.Token), func(s *memstore.Store) (guard.Lease, error) { return s.Renew(context.Background(), l) })
}

func (p *process) Release(ctx context.Context, l guard.Lease) error {
	_, err := send(ctx, p, "release", fmt.Sprint(l.Token, l.Rest), func(s *memstore.Store) (any, error) {
		if dice := p.dice("late"); fault(p.fault.Load()) == noSaves && l.Token != 0 && dice.IntN(2) == 0 {
			// The release is lost, and an old renewal arrives late.
			time.AfterFunc(about(dice, 8*time.Second), func() { s.Renew(context.Background(), l) })
			return nil, nil
		}
		return nil, s.Release(context.Background(), l)
	})
	return err
}

func (p *process) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	return send(ctx, p, "save", fmt.Sprint(l.Token, v.Version, v.Keep, v.Value), func(s *memstore.Store) (guard.Version, error) {
		if record, _ := runs.Parse(v.Value); record.Job != nil && record.Job.Open.Attempts == 0 && !record.Job.Open.Due.IsZero() {
			p.w.takenBack.Store(&v.Value)
		}
		return s.Save(context.Background(), l, v)
	})
}

func (p *process) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	return send(ctx, p, "load", fmt.Sprint(l.Token, scope.HasObservedFailures(ctx)), func(s *memstore.Store) (guard.Saved, error) {
		saved, err := s.Load(context.Background(), l)
		saved.Time = time.Now().Add(time.Duration(p.skew.Load()))
		return saved, err
	})
}

func (p *process) Inspect(ctx context.Context, name string) (holders, queue []guard.State, err error) {
	holders, err = send(ctx, p, "inspect", name, func(s *memstore.Store) ([]guard.State, error) {
		states, _, err := s.Inspect(context.Background(), name)
		for i := range states {
			states[i].Skew = p.w.leaseSkew
		}
		return states, err
	})
	return holders, nil, err
}

func (p *process) Break(ctx context.Context, name string, token fence.Token) error {
	_, err := send(ctx, p, "break", fmt.Sprint(token), func(s *memstore.Store) (any, error) {
		return nil, s.Break(context.Background(), name, token)
	})
	return err
}

func (*process) ListSaved(context.Context, func(string, guard.Saved) bool) error { return nil }
func (*process) List(context.Context, func(guard.State) bool) error              { return nil }

// note leaves out what a killed process does while it unwinds.
func (p *process) note(stream, format string, args ...any) {
	if fault(p.fault.Load()) != dead {
		p.w.note(p.id+" "+stream, format, args...)
	}
}

type callerKey struct{}

func (p *process) Begin(ctx context.Context, c guard.Call) context.Context {
	deadline, _ := ctx.Deadline()
	p.note("call", "begins %v %v %v", runs.IsJobLock(ctx, c.Name), ctx.Value(callerKey{}), deadline.UTC())
	return ctx
}

func (*process) Event(context.Context, guard.Event) {}

func (p *process) End(_ context.Context, o guard.Outcome) {
	p.note("call", "ends %s %s", o.Result, o.ErrorType)
}

func (p *process) Job(_ context.Context, e guard.JobEvent) {
	p.note("job", "%s %v %d %d %v %v %s", e.Kind, e.Due, e.Attempt, e.Missed, e.Next, e.LastSuccess, describe(e.Err))
	if p.w.slowObservers && fault(p.fault.Load()) != dead {
		time.Sleep(time.Duration(1 + p.dice("observer").Int64N(int64(40*time.Millisecond))))
	}
}
