package cas

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// overtakeAfter is the least time that a request waits for an earlier one, whose answer may be lost.
const overtakeAfter = 100 * time.Millisecond

// operation is a call of this process. Only its worker uses the fields from result on.
type operation struct {
	call

	until     time.Time // of the lease, if it is a holder's call
	since     time.Time
	answer    chan result
	refusals  chan result  // It is set for an acquisition on a Poster; see refusal.go.
	refusal   atomic.Value // an error; see outrun
	withdrawn atomic.Bool
	isOver    atomic.Bool // No worker has it any more.
	read      atomic.Bool // A read for it has succeeded, so a write may follow.

	result result      // of the latest attempt
	lost   bool        // It has lost a race.
	grants fence.Token // the sum of the record's counters before that race
	stale  bool        // That sum comes from a row that may be out of date.
	seq    int64       // of the last note that has to succeed for it
	posted time.Time   // the store's time at the read before that note

	// These describe the row of the latest read, before its notes are applied; see yield.go.
	cannotYield bool
	isQueued    bool
}

// isTry reports whether it asks for an exclusive lock without joining a queue.
func (op *operation) isTry() bool { return op.Verb == verbAcquire && !op.Queue && op.Permits == 0 }

// isClaim reports whether it is an acquisition that the latest attempt would grant.
func (op *operation) isClaim() bool { return op.isAcquisition() && op.result.err == nil }

// needsReceipt reports whether it has posted a note that the receipt with that number does not void. Only a
// receipt proves that the note cannot grant the name after a refusal. A waiter needs no such proof, because it
// goes on asking or is abandoned.
func (op *operation) needsReceipt(receipt int64) bool { return op.seq > receipt && !op.Queue }

// toPost returns the call that others should apply if its write loses the race. A first attempt is not posted
// for a Try, since the winner has most likely taken the lock, nor with a large value, which it would send twice.
func (op *operation) toPost() (c call, ok bool) {
	if c = op.call; op.result.held != nil {
		c.Refused = max(op.result.held.RetryIn, 1)
		return c, op.result.position >= 0 || op.seq > 0 // Its receipt also voids an earlier note that could grant.
	}
	return c, (c.Verb == verbRelease || op.result.err == nil) && (op.lost || !op.isTry() && len(c.Value) < 4<<10)
}

// shown reports whether the call was posted and has been applied to row, and then sets the result.
func (op *operation) shown(row Row, in inbox, process string) (ok bool) {
	receipt := in.receipts[process].Seq
	if op.seq == 0 || op.seq > receipt {
		return false
	}
	if reason := in.receipts[callKey(process, op.seq, &op.call)].Lost; reason != "" {
		op.result = result{err: &guard.LostError{Name: row.Name, Token: op.Token, Reason: reason}}
		return true
	}
	op.result, ok = op.outcome(row.Record, op.posted, row.Now)
	return ok || op.Verb == verbRelease && op.seq == receipt // No later receipt has voided it.
}

// outrun prepares a refusal if another has held the name since a Try began. Otherwise a caller whose time ends
// in a later race would see an outage. It reports whether the refusal is due, since a Guard waits only 10 s for one.
func (op *operation) outrun(row Row) bool {
	if !op.lost || op.stale {
		op.grants, op.stale = row.Highest+row.LastID, row.Stale
	}
	if !op.isTry() || op.seq > 0 || row.Highest+row.LastID <= op.grants || len(row.Occupants()) > 0 {
		return false
	}
	op.result = result{err: &guard.HeldError{Name: row.Name, RetryIn: time.Millisecond, Wake: make(chan struct{})}}
	op.refusal.Store(op.result.err) // Its Wake makes the Guard abandon the owner, whose write may still win.
	return time.Since(op.since) > storekit.CallLimit/2
}

// batch gathers the operations of this process on one name. They share a read and a write, since
// they would otherwise only defeat each other. Store.mu protects all fields but writes.
type batch struct {
	writes atomic.Int32 // It counts the writes in flight.

	waiting []*operation
	workers int
	began   time.Time // of the latest attempt
}

// do has op applied to the record of a name.
func (s *Store) do(ctx context.Context, name string, op *operation) result {
	if err := context.Cause(ctx); err != nil {
		return result{err: err}
	}
	op.answer, op.since, op.holderOnly = make(chan result, 1), time.Now(), s.poster == nil
	defer op.withdrawn.Store(true)
	stopPreview := func() {}
	defer func() { stopPreview() }()
	var overdue <-chan time.Time
	var refusals <-chan result // It is nil until op is overdue.
	asked := op.call           // The worker changes the original.
	if op.isAcquisition() && s.poster != nil {
		op.refusals, overdue = make(chan result, 1), timers.After(s.patience(ctx))
	}
	s.mu.Lock()
	b := s.batches[name]
	if b == nil {
		b = new(batch)
		s.batches[name] = b
	}
	b.waiting = append(b.waiting, op)
	s.mu.Unlock()
	for end := op.since.Add(storekit.CallLimit); time.Now().Before(end); {
		select {
		case res := <-op.answer:
			return res
		case <-overdue:
			refusals = op.refusals
			stopPreview = s.startPreview(name, b, op, asked)
		case res := <-refusals:
			op.withdrawn.Store(true)
			res.mayBeGranted = op.read.Load()
			return res
		case <-timers.After(min(s.startWorker(name, b, op.until), time.Until(end))):
		case <-s.life.Done():
			return result{err: storekit.Unavailable(context.Cause(s.life))}
		case <-ctx.Done():
			refusal, _ := op.refusal.Load().(error)
			return result{err: cmp.Or(refusal, context.Cause(ctx))}
		}
	}
	return result{err: storekit.Unavailable(storekit.ErrSilent)}
}

// startWorker starts one if b has none, or if they seem stuck. It returns when to look again. However slow the
// last requests were, a holder keeps half of what its lease had left for a request of its own.
func (s *Store) startWorker(name string, b *batch, leaseEnd time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(b.waiting) == 0 {
		return storekit.CallLimit
	}
	expected := time.Duration(int64(b.workers) * max(4*s.trip.Load(), 2*s.attempt.Load()))
	if leaseEnd.After(time.Now()) {
		expected = min(expected, leaseEnd.Sub(b.began)/2)
	}
	if left := time.Duration(b.workers)*overtakeAfter + expected - time.Since(b.began); left > 0 {
		return left
	}
	b.workers, b.began = b.workers+1, time.Now()
	go s.work(name, b)
	return storekit.CallLimit
}

// work does not use the callers' contexts: a driver closes the connection of a cancelled request. If the
// backend outlasts the limits of a read and a write, all callers have left, and another worker takes over.
func (s *Store) work(name string, b *batch) {
	for u := (update{store: s, batch: b, name: name}); s.gather(&u, b); {
		successor := time.AfterFunc(2*storekit.CallLimit, func() { s.work(name, b) })
		if err := u.attempt(); err != nil {
			u.answer(func(op *operation) bool { op.result = result{err: err}; return true })
		}
		if !successor.Stop() {
			if u.sweep {
				s.startSweep()
			}
			return
		}
	}
}

// gather adds the waiting operations to u, and reports whether there is work. They must join
// before the read, because their leases count from before that.
func (s *Store) gather(u *update, b *batch) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	u.ops, b.waiting = append(u.ops, b.waiting...), nil
	if u.answer(func(*operation) bool { return false }); len(u.ops) > 0 {
		b.began, u.last = time.Now(), s.written[u.name]
		delete(s.written, u.name)
		return true
	}
	if b.workers--; b.workers == 0 {
		delete(s.batches, u.name)
	}
	return false
}
