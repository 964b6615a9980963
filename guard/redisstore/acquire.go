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
	l, err := s.acquireIfFit(ctx, r)
	if errors.Is(err, unverifiedError{}) && time.Since(began) > r.TTL { // More time would not have helped.
		err = fmt.Errorf("%w; it was also later than the TTL of %v allows", err, r.TTL)
	}
	if err != nil && s.late.Has(r.Owner) {
		err = storekit.MaybeGranted(err)
	}
	return l, err
}

// acquireIfFit does not send the request to a server that is known to be unfit. Otherwise it judges the server after the
// grant, which may have come from a new one.
func (s *Store) acquireIfFit(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if err := s.checkBeforeGrant(ctx, &r); err != nil {
		return guard.Lease{}, storekit.NeverSent(err)
	}
	l, err := s.acquireOrKeep(ctx, r)
	if errors.Is(err, guard.ErrHeld) {
		s.noteAnswer(ctx, r.Name)
	}
	if err != nil {
		return guard.Lease{}, err
	}
	if err := s.checkAfterGrant(ctx, &r, l.Since); err != nil {
		s.remember(&r, result{unknown: true}) // The Guard has to repeat the request or release the grant.
		s.wakes.drop(ring + r.Owner)
		return guard.Lease{}, err
	}
	return l, nil
}

func (s *Store) acquireOrKeep(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if r.Keep && r.Places == 0 && !s.late.Has(r.Owner) { // else the lease may be there already, without the channel
		if sub := s.wakes.subscribe(r.Name); sub != nil && s.wakes.hears(sub) {
			return s.acquireToKeep(ctx, r, sub)
		}
	}
	return s.acquire(ctx, r)
}

// acquireToKeep acquires a lease whose holder hears of it when others want the name. The
// lease names the channel, behind the trace; who is refused rings there.
func (s *Store) acquireToKeep(ctx context.Context, r guard.Request, sub *subscription) (guard.Lease, error) {
	trace, ttl := r.Trace, r.TTL
	r.Trace, r.TTL = r.Trace+ring+sub.name, min(r.TTL, guard.KeptTTL)
	w := s.wakes.expect(ring+r.Owner, sub, nil)
	l, err := s.acquire(ctx, r)
	if err != nil {
		s.wakes.drop(ring + r.Owner)
		return guard.Lease{}, err
	}
	s.wakes.forgetAfter(r.Owner, ttl)
	l.Trace, l.TTL, l.Wanted = trace, ttl, w.wake
	return l, nil
}

func (s *Store) acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if grace := s.graceSeconds(r); grace > 0 {
		return s.acquireAfterGrace(ctx, r, grace)
	}
	return s.take(ctx, r, 0)
}

// take asks for a lease, which the scripts grant only if the server has been up for grace seconds.
func (s *Store) take(ctx context.Context, r guard.Request, grace int64) (guard.Lease, error) {
	w := s.wakes.find(r.Owner)
	if w == nil && s.expectsPlainGrant(&r) {
		res, err := s.call(ctx, &s.access.acquire, r.Name, s.acquireRequest(r, grace))
		s.remember(&r, res)
		if err != nil && (r.Queue || !isOutOfMemory(err)) { // else the name may be held, which takes none to find out
			s.undoHalfDone(ctx, r, res, err)
			return guard.Lease{}, err
		}
		if err == nil && res.answer.kind == 'G' {
			return lease(r, res), nil
		}
		s.hot.Put(r.Name, struct{}{}, liveness) // the next call goes the right way at once
	}
	return s.enter(ctx, r, w, grace)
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
func (s *Store) enter(ctx context.Context, r guard.Request, w *waiter, grace int64) (guard.Lease, error) {
	in := s.wakes.entryFor(ctx, r, w)
	res, err := s.call(ctx, s.access.entering(r), r.Name, s.acquireOrQueueRequest(r, in, grace))
	s.remember(&r, res)
	if err != nil {
		s.undoHalfDone(ctx, r, res, err)
		if !res.unknown {
			s.wakes.drop(r.Owner) // it has no place, and nobody will release it
		}
		return guard.Lease{}, err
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
		return guard.Lease{}, held
	}
	s.wakes.drop(r.Owner)
	switch a.kind {
	case 'G':
		if a.waiting {
			s.hot.Put(r.Name, struct{}{}, liveness)
		}
		return lease(r, res), nil
	case 'V':
		return guard.Lease{}, &guard.HeldError{Name: r.Name, Rests: true, RetryIn: max(0, a.pttl), Value: a.value}
	case 'T':
		return guard.Lease{}, &guard.LostError{Name: r.Name, Reason: guard.LostGone}
	case 'R':
		return guard.Lease{}, fmt.Errorf("%w: floor %d is more than 1h ahead of the server's time", guard.ErrInvalid, r.Floor)
	case 'U':
		return guard.Lease{}, unavailable(r.Name, &graceError{time.Duration(a.seconds) * time.Second}, false)
	case 'I':
		return guard.Lease{}, storekit.NeverSent(unavailable(r.Name, errNoInfo, true))
	}
	return guard.Lease{}, fmt.Errorf("redisstore: answer %q to enter", a.kind)
}

// lease is what a script granted.
func lease(r guard.Request, res result) guard.Lease {
	return guard.Lease{
		Request: r, Token: res.answer.token, Since: res.sent, Until: guard.Until(res.sent, r.TTL),
		Waiters: res.answer.waiting, Time: timeOf(res.answer.time), Mark: res.answer.mark,
	}
}

func timeOf(micros fence.Token) time.Time { return time.UnixMicro(int64(micros)) }
