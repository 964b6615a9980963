package cas

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/record"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// overtakeAfter is the least time that a request waits for an earlier one, whose answer may be lost.
const overtakeAfter = 100 * time.Millisecond

// refuseAfter is when a waiter that only rivals have delayed gets a refusal. A Guard takes 10 s without
// an answer for an outage.
const refuseAfter = 9 * time.Second

// operation is one caller's step. The step runs on another goroutine, perhaps several times, so the
// caller may read what it sets only after the step's own answer.
type operation struct {
	effort

	step     func(r *record.Record, now time.Time) error
	claim    claim // The step may change it.
	timeless bool  // If the step succeeds, it does not depend on the time.
	queues   bool  // After a refusal its caller waits for Wake, and asks again.

	renews  *guard.Lease // the lease, if the step is a renewal
	departs string       // the owner, if the step only removes it from the record

	once  bool        // It is an acquisition that does not wait.
	taken atomic.Bool // The name was unavailable to it at some moment since it began.

	answer    chan error
	withdrawn atomic.Bool
	read      atomic.Bool // A read for it has succeeded, so a write may follow.
	delay     atomic.Pointer[delay]
}

// delay is evidence that other clients, and not an outage, keep an operation from its answer.
type delay struct {
	blocker guard.State
	until   time.Time // By then a working server has answered again.
}

// contention turns the failure of an acquisition into a refusal if its time ran out among rivals.
func (op *operation) contention(err error) error {
	if !op.withdrawn.Load() || !op.delayed() {
		return err
	}
	if op.once && !op.taken.Load() { // After a refusal its caller would silently skip its work.
		return storekit.Unavailable(errContended)
	}
	return askAgain(op.delay.Load().blocker)
}

func (op *operation) delayed() bool {
	d := op.delay.Load()
	return d != nil && !time.Now().After(d.until)
}

var errContended = errors.New("overloaded: the time ran out while other clients were writing the record of this name")

// askAgain is a refusal after which the Guard asks again at once, or abandons the owner.
func askAgain(blocker guard.State) error {
	wake := make(chan struct{})
	close(wake)
	return &guard.HeldError{State: blocker, Wake: wake}
}

// batch gathers the operations of this process on one name. They share a read and a write, since
// they would otherwise only defeat each other. Store.mu protects the fields.
type batch struct {
	waiting []*operation
	workers int
	began   time.Time // of the latest attempt
}

// do has op applied to the record of a name.
func (s *Store) do(ctx context.Context, name string, op *operation) error {
	if err := errors.Join(context.Cause(ctx), validateName(name)); err != nil {
		op.withdrawn.Store(true)
		return err
	}
	op.answer, op.since = make(chan error, 1), cmp.Or(op.since, time.Now())
	s.mu.Lock()
	b := s.batches[name]
	if b == nil {
		b = new(batch)
		s.batches[name] = b
	}
	b.waiting = append(b.waiting, op)
	s.mu.Unlock()
	end := time.Now().Add(storekit.CallLimit)
	var refusal <-chan time.Time
	if op.queues {
		refusal = time.After(refuseAfter)
	}
	for time.Now().Before(end) {
		select {
		case <-refusal:
			if op.delayed() {
				end = time.Now()
			}
		case err := <-op.answer:
			return err
		case <-time.After(min(s.startWorker(name, b), time.Until(end))):
		case <-ctx.Done():
			op.withdrawn.Store(true)
			return context.Cause(ctx)
		}
	}
	op.withdrawn.Store(true)
	return storekit.Unavailable(storekit.ErrSilent)
}

// startWorker starts one if b has none, or if they seem stuck. It returns when to look again.
func (s *Store) startWorker(name string, b *batch) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(b.waiting) == 0 {
		return storekit.CallLimit
	}
	patience := time.Duration(b.workers) * (overtakeAfter + time.Duration(max(4*s.trip.Load(), 2*s.attempt.Load())))
	if left := patience - time.Since(b.began); left > 0 {
		return left
	}
	b.workers++
	b.began = time.Now()
	go s.work(name, b)
	return storekit.CallLimit
}

// work does not use the callers' contexts: a driver closes the connection of a cancelled request.
func (s *Store) work(name string, b *batch) {
	for u := (update{store: s, name: name}); s.gather(&u, b); {
		u.attempt()
	}
}

// gather adds the waiting operations to u, and reports whether there is work. They must join
// before the read, because their leases count from before that.
func (s *Store) gather(u *update, b *batch) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	u.ops, b.waiting = append(u.ops, b.waiting...), nil
	if u.dropWithdrawn(); len(u.ops) > 0 {
		b.began = time.Now()
		return true
	}
	if b.workers--; b.workers == 0 {
		delete(s.batches, u.name)
	}
	return false
}
