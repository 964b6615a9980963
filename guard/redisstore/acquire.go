package redisstore

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
)

// Acquire implements [guard.Store].
func (s *Store) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if err := s.check(ctx, &r); err != nil {
		return guard.Lease{}, err
	}
	s.pinTrace(&r)
	began := time.Now()
	l := guard.Lease{Request: r} // The steps below fill it in, since a copy in each of their frames is slow with many callers.
	err := s.acquireIfFit(ctx, &l)
	if err == nil {
		return l, nil
	}
	if errors.Is(err, unverifiedError{}) && time.Since(began) > r.TTL { // More time would not have helped.
		err = fmt.Errorf("%w; it was also later than the TTL of %v allows", err, r.TTL)
	}
	if s.late.Has(r.Owner) {
		err = storekit.MaybeGranted(err)
	}
	return guard.Lease{}, err
}

// acquireIfFit does not send the request to a server that is known to be unfit. Otherwise it judges the server after the
// grant, which may have come from a new one.
func (s *Store) acquireIfFit(ctx context.Context, l *guard.Lease) error {
	r := &l.Request
	if err := s.checkBeforeGrant(ctx, r); err != nil {
		return storekit.NeverSent(err)
	}
	err := s.acquireOrKeep(ctx, l)
	if errors.Is(err, guard.ErrHeld) {
		s.noteAnswer(ctx, r.Name)
	}
	if err != nil {
		return err
	}
	if err := s.checkAfterGrant(ctx, r, l.Since); err != nil {
		s.remember(r, result{unknown: true}) // The Guard has to repeat the request or release the grant.
		s.wakes.drop(ring + r.Owner)
		return err
	}
	return nil
}

func (s *Store) acquireOrKeep(ctx context.Context, l *guard.Lease) error {
	if l.Keep && l.Places == 0 && !s.late.Has(l.Owner) { // else the lease may be there already, without the channel
		if sub := s.wakes.subscribe(l.Name); sub != nil && s.wakes.hears(sub) {
			return s.acquireToKeep(ctx, l, sub)
		}
	}
	return s.acquire(ctx, l)
}

// acquireToKeep acquires a lease whose holder hears of it when others want the name. The
// lease names the channel, behind the trace; who is refused rings there.
func (s *Store) acquireToKeep(ctx context.Context, l *guard.Lease, sub *subscription) error {
	trace, ttl := l.Trace, l.TTL
	l.Trace, l.TTL = l.Trace+ring+sub.name, min(l.TTL, guard.KeptTTL)
	w := s.wakes.expect(ring+l.Owner, sub, nil)
	if err := s.acquire(ctx, l); err != nil {
		s.wakes.drop(ring + l.Owner)
		return err
	}
	s.wakes.forgetAfter(l.Owner, ttl)
	l.Trace, l.TTL, l.Wanted = trace, ttl, w.wake
	return nil
}

func (s *Store) acquire(ctx context.Context, l *guard.Lease) error {
	if grace := s.graceSeconds(&l.Request); grace > 0 {
		return s.acquireAfterGrace(ctx, l, grace)
	}
	return s.take(ctx, l, 0)
}

// take asks for a lease, which the scripts grant only if the server has been up for grace seconds.
func (s *Store) take(ctx context.Context, l *guard.Lease, grace int64) error {
	r := &l.Request
	w := s.wakes.find(r.Owner)
	if w == nil && s.expectsPlainGrant(r) {
		res, err := s.call(ctx, &s.access.acquire, r.Name, s.acquireRequest(*r, grace))
		s.remember(r, res)
		if err != nil && (r.Queue || !isOutOfMemory(err)) { // else the name may be held, which takes none to find out
			s.undoHalfDone(ctx, *r, res, err)
			return err
		}
		if err == nil && res.answer.kind == 'G' {
			completeLease(l, &res)
			return nil
		}
		s.hot.Put(r.Name, struct{}{}, liveness) // the next call goes the right way at once
	}
	return s.enter(ctx, l, w, grace)
}

// expectsPlainGrant reports whether acquire.lua is likely to decide r. That script can only grant a free, exclusive lock to
// a new owner, and anything else then costs a second round trip.
func (s *Store) expectsPlainGrant(r *guard.Request) bool {
	if r.Places > 0 || r.Peek {
		return false
	}
	return !s.late.Has(r.Owner) && !s.hot.Has(r.Name)
}

// undoHalfDone abandons r if the server may have granted it and then denied a command that comes later: WAIT,
// or one in the rest of the script. It tries once, since the release may need the same right.
func (s *Store) undoHalfDone(ctx context.Context, r guard.Request, res result, err error) {
	if !lane.IsServerError(err) {
		return
	}
	waitDenied := s.replicas > 0 && res.unknown && isPermanent(err)
	scriptGoesOn := r.Places > 0 || res.wait.Asked > 0 // Other scripts need no further right after their grant.
	if waitDenied || scriptGoesOn && hasCode(err, scriptRightsCodes) {
		_ = s.Release(ctx, guard.Lease{Request: r}) // The lease expires otherwise.
	}
}

// remember notes that r may still be on its way.
func (s *Store) remember(r *guard.Request, res result) {
	if res.unknown {
		s.late.Put(r.Owner, r.Trace, time.Hour)
	}
}

// MayGrantLate reports whether a request for owner may still be on its way to the server, see [guard.Store].
func (s *Store) MayGrantLate(owner string) bool { return s.late.Has(owner) }

// pinTrace gives a request for a permit the trace of an earlier one that may have been granted. The trace
// is part of a permit's identity, so another one would leave that permit behind.
func (s *Store) pinTrace(r *guard.Request) {
	if r.Places == 0 {
		return
	}
	if trace, late := s.late.Get(r.Owner); late {
		r.Trace = trace
	}
}

// check refuses what the scripts could not handle, before anything is sent.
func (s *Store) check(ctx context.Context, r *guard.Request) error {
	if err := checkName(ctx, r.Name); err != nil {
		return err
	}
	switch {
	case !isOwner(r.Owner):
		return fmt.Errorf("%w: an owner is 22 characters of base64url", guard.ErrInvalid)
	case r.TTL < time.Millisecond:
		return fmt.Errorf("%w: TTL %v", guard.ErrInvalid, r.TTL)
	case r.Trace != "" && strings.ContainsAny(r.Trace, ring+"| \r\n"):
		r.Trace = ""
	}
	return s.checkGrace(r)
}

// enter asks by the full rule.
func (s *Store) enter(ctx context.Context, l *guard.Lease, w *waiter, grace int64) error {
	r := &l.Request
	in := s.wakes.entryFor(ctx, *r, w)
	res, err := s.call(ctx, s.access.entering(*r), r.Name, s.acquireOrQueueRequest(*r, in, grace))
	s.remember(r, res)
	if err != nil {
		s.undoHalfDone(ctx, *r, res, err)
		if !res.unknown {
			s.wakes.drop(r.Owner) // it has no place, and nobody will release it
		}
		return err
	}
	a := res.answer
	if a.kind == 'H' {
		s.hot.Put(r.Name, struct{}{}, liveness)
		held := a.held(r.Name)
		if in.waiter != nil && a.ticket != "-" {
			held.Wake = s.wakes.queued(in.waiter, a)
			if !a.first && held.RetryIn > 0 { // the head asks when the lease may run out; the others after it, not all at once
				held.RetryIn += rand.N(spread)
			}
		}
		return held
	}
	s.wakes.drop(r.Owner)
	switch a.kind {
	case 'G':
		if a.waiting {
			s.hot.Put(r.Name, struct{}{}, liveness)
		}
		completeLease(l, &res)
		return nil
	case 'V':
		return &guard.HeldError{Name: r.Name, Rests: true, RetryIn: max(0, a.pttl), Value: a.value}
	case 'T':
		return &guard.LostError{Name: r.Name, Reason: guard.LostGone}
	case 'R':
		return fmt.Errorf("%w: floor %d is more than 1h ahead of the server's time", guard.ErrInvalid, r.Floor)
	case 'U':
		return unavailable(r.Name, &graceError{time.Duration(a.seconds) * time.Second}, false)
	case 'I':
		return storekit.NeverSent(unavailable(r.Name, errNoInfo, true))
	}
	return fmt.Errorf("redisstore: answer %q to enter", a.kind)
}

// completeLease adds what a script has granted to the request in l.
func completeLease(l *guard.Lease, res *result) {
	l.Token, l.Since, l.Until = res.answer.token, res.sent, guard.Until(res.sent, l.TTL)
	l.Waiters, l.Time, l.Mark = res.answer.waiting, timeOf(res.answer.time), res.answer.mark
}

func timeOf(micros fence.Token) time.Time { return time.UnixMicro(int64(micros)) }
