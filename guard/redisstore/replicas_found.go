package redisstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
)

// This file waits for the replicas that the surveys have found, if the option [Replicas] is not set.

// followEvery paces [engine.followShortfall] if a proxy answers WAIT at once.
const followEvery = 50 * time.Millisecond

// callAndConfirm is [engine.call] for a durable request.
func (e *engine) callAndConfirm(ctx context.Context, op *operation, name string, q *lane.Request, r *result) error {
	before, awaitsReplicas, renewal := e.serverOf(name).known(), q.Replicas > 0, q.Patient
	err := e.exchange(ctx, op, name, q, r)
	if err != nil {
		leftDuringWait := awaitsReplicas && r.unknown && ctx.Err() != nil
		if leftDuringWait { // If all callers have short deadlines, none of them sees the shortfall.
			e.followShortfall(e.serverOf(name), name)
		}
		return err
	}
	if !r.answer.needsReplicas(renewal) {
		return nil
	}
	if renewal && !r.wait.FellShort() { // It does not wait for a survey, since a server that has lost the lease says so itself.
		s := e.serverOf(name)
		s.noteConfirmation(r.wait)
		e.surveyIfDue(s, name, r.sent)
		return nil
	}
	if err = e.confirm(ctx, name, before, r); err != nil {
		r.unknown = true
	}
	return err
}

// confirm returns nil if the caller can rely on the answer r. before has the facts from before its request.
func (e *engine) confirm(ctx context.Context, name string, before *facts, r *result) error {
	s := e.serverOf(name)
	if r.wait.FellShort() {
		return e.settleShortfall(ctx, s, name, before, r.wait)
	}
	f, err := e.factsForAnswer(ctx, s, name, r.sent)
	if err != nil {
		return err
	}
	if r.wait.Asked < f.replicas.awaited { // The request was sent before these were known.
		return e.sendBarrier(ctx, s, name)
	}
	s.noteConfirmation(r.wait)
	return nil
}

// sendBarrier returns nil once the awaited replicas have all that the server has written so far, or are given up.
func (e *engine) sendBarrier(ctx context.Context, s *server, name string) error {
	before := s.known()
	if before.replicas.awaited == 0 {
		return nil
	}
	limited, cancel := beforeWaitLimit(ctx, name)
	defer cancel()
	var r result
	if err := e.exchange(limited, &e.access.barrier, name, e.barrierRequest(name, before.replicas.awaited), &r); err != nil {
		return storekit.MaybeGranted(err) // It is the error of the request before the barrier, which was carried out.
	}
	if r.wait.FellShort() {
		return e.settleShortfall(ctx, s, name, before, r.wait)
	}
	s.noteConfirmation(r.wait)
	return nil
}

// noteConfirmation records a WAIT that has not fallen short. It writes nothing in the usual case.
func (s *server) noteConfirmation(w lane.Wait) {
	if !s.known().replicas.isBack(w) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.updateLocked(func(f *facts) {
		if r := f.replicas; r.isBack(w) {
			f.replicas = roster{awaited: r.awaited, demanded: r.awaited}
		}
	})
}

// settleShortfall returns nil if the replicas that w lacks are given up.
func (e *engine) settleShortfall(ctx context.Context, s *server, name string, before *facts, w lane.Wait) error {
	if _, err := e.surveyNow(ctx, s, name); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var v verdict
	s.updateLocked(func(f *facts) { f.replicas, v = e.judgeShortfall(before, f, w, time.Now()) })
	if v == accepted {
		return nil
	}
	e.followShortfallLocked(s, name)
	return unavailable(name, &shortfallError{w.Err(), v}, false)
}

// followShortfall sends barriers until the replicas confirm one or are given up, unless it is doing that already. So the
// demand for a replica ends after demandFor, however seldom and however briefly callers ask.
func (e *engine) followShortfall(s *server, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.followShortfallLocked(s, name)
}

func (e *engine) followShortfallLocked(s *server, name string) {
	if s.following {
		return
	}
	s.following = true
	go func() {
		for isShortfall(e.sendBarrier(background, s, name)) && e.serverOf(name) == s {
			time.Sleep(followEvery)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.following = false
		s.updateLocked(func(f *facts) { f.replicas.missingSince = time.Time{} }) // The next shortfall may be a failover.
	}()
}

// shortfallError is the error of a request that is worth repeating within demandFor.
type shortfallError struct {
	cause   error
	verdict verdict
}

func (e *shortfallError) Error() string {
	if e.verdict == primaryChanged {
		return fmt.Sprintf("%v, and the primary has changed", e.cause)
	}
	return fmt.Sprintf("%v; a replica that stays missing for %v is given up", e.cause, demandFor)
}

// Delayed makes a Try ask again, see [guard.Store].
func (*shortfallError) Delayed() bool { return true }

func isShortfall(err error) bool {
	_, is := errors.AsType[*shortfallError](err)
	return is
}
