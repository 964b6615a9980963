package redisstore

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/guard/internal/waitlimit"
	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
)

// This file keeps the [facts] about each server up to date. A survey is one INFO. It follows an answer and does not precede
// the request, so the errors of a login, of TLS and of an outage are those of the request itself.

// server is a node of a Cluster, or whatever another client leads to.
type server struct {
	facts atomic.Pointer[facts] // It is nil before the first survey.

	mu        sync.Mutex // It is held to replace the facts, too.
	surveying *survey
	following bool // See [engine.followShortfall].
}

// survey is shared by all that need it.
type survey struct {
	done chan struct{}
	err  error
}

var noFacts facts

// known returns the last facts.
func (s *server) known() *facts {
	if f := s.facts.Load(); f != nil {
		return f
	}
	return &noFacts
}

// updateLocked replaces the facts with a copy that change has edited.
func (s *server) updateLocked(change func(*facts)) {
	f := *s.known()
	change(&f)
	s.facts.Store(&f)
}

// serverOf returns the server that has name.
func (e *engine) serverOf(name string) *server { return e.serverAt(e.lanes.Node(name)) }

// serverAt returns the node of a Cluster with that address, or the only server for "".
func (e *engine) serverAt(node string) *server {
	if node == "" {
		return &e.server
	}
	s, known := e.nodes.Load(node)
	if !known {
		s, _ = e.nodes.LoadOrStore(node, &server{})
	}
	return s.(*server)
}

// checkBeforeGrant refuses r if the server was unfit at the last survey, and a new one confirms that.
func (e *engine) checkBeforeGrant(ctx context.Context, r *guard.Request) error {
	s := e.serverOf(r.Name)
	if e.unfitFor(s.known(), r) == nil {
		return nil
	}
	f, err := e.surveyNow(ctx, s, r.Name)
	if err != nil {
		return err
	}
	return e.checkFit(f, r)
}

// checkAfterGrant refuses a grant whose request was sent at the given time, if its server is unfit.
func (e *engine) checkAfterGrant(ctx context.Context, r *guard.Request, sent time.Time) error {
	f, err := e.factsForAnswer(ctx, e.serverOf(r.Name), r.Name, sent)
	if err != nil {
		return err
	}
	return e.checkFit(f, r)
}

// checkFit turns the result of [engine.unfitFor] into the error of a request.
func (e *engine) checkFit(f *facts, r *guard.Request) error {
	err := e.unfitFor(f, r)
	if isEviction(err) {
		return e.access.memory.refused(r.Name, err, unavailable(r.Name, err, true))
	}
	e.access.memory.Accepted()
	if err != nil {
		return unavailable(r.Name, err, false)
	}
	return nil
}

// factsForAnswer returns facts about the server that has just answered a request for name, which was sent at the given time.
func (e *engine) factsForAnswer(ctx context.Context, s *server, name string, sent time.Time) (*facts, error) {
	if !s.known().describeAnswer(sent) {
		return e.surveyNow(ctx, s, name)
	}
	e.surveyIfDue(s, name, sent)
	return s.known(), nil
}

// noteAnswer is for an answer that needs no facts. The store still has to know the server, to recognize its restart.
func (e *engine) noteAnswer(ctx context.Context, name string) {
	s := e.serverOf(name)
	if s.known().surveyed.IsZero() { // In the background it would make the next request open a second connection.
		_, _ = e.surveyNow(ctx, s, name) // The answer stands in any case.
		return
	}
	e.surveyIfDue(s, name, time.Now())
}

// surveyIfDue starts a survey in the background if the facts are old.
func (e *engine) surveyIfDue(s *server, name string, now time.Time) {
	if f := s.known(); now.Sub(f.surveyed) > f.surveyInterval(now) {
		e.startSurvey(s, name)
	}
}

// surveyNow returns the facts of a survey that has begun after the call.
func (e *engine) surveyNow(ctx context.Context, s *server, name string) (*facts, error) {
	ctx, cancel := beforeWaitLimit(ctx, name)
	defer cancel()
	asked := time.Now()
	for {
		running := e.startSurvey(s, name)
		select {
		case <-running.done:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		if running.err != nil {
			return nil, e.judge(ctx, &e.access.info, name, running.err, explain(name, running.err))
		}
		if f := s.known(); !f.surveyed.Before(asked) {
			return f, nil
		}
	}
}

// limitLead lets the error of [beforeWaitLimit] pass through a Redlock before the Guard gives the request up.
const limitLead = 50 * time.Millisecond

// beforeWaitLimit is for a step that follows an answer. It ends just before the Guard's own limit, with an error that makes
// a Try ask again. On a slow link, the first request of a process would otherwise leave no time for that step.
func beforeWaitLimit(ctx context.Context, name string) (context.Context, context.CancelFunc) {
	limit, limited := waitlimit.From(ctx)
	if !limited {
		return ctx, func() {}
	}
	return context.WithDeadlineCause(ctx, limit.Add(-limitLead), unavailable(name, unverifiedError{}, false))
}

type unverifiedError struct{}

func (unverifiedError) Error() string {
	return "the server has answered, but no time was left to check it and its replicas"
}

// Delayed makes a Try ask again, see [guard.Store].
func (unverifiedError) Delayed() bool { return true }

// startSurvey returns the survey that is under way, or a new one. It belongs to no caller, and ends within 10 s.
func (e *engine) startSurvey(s *server, name string) *survey {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.surveying != nil {
		return s.surveying
	}
	running := &survey{done: make(chan struct{})}
	s.surveying = running
	go func() {
		defer func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.surveying = nil
			close(running.done)
		}()
		running.err = storekit.Call(lane.Panicked, func() error { return e.readFacts(s, name) })
	}()
	return running
}

// errLoading is for a server that has been restarted since its answer. Its INFO does not show yet what it has kept.
var errLoading = errors.New("the server is loading its data")

// readFacts keeps the last report if the server withholds INFO. A server that has never answered it is used without one.
func (e *engine) readFacts(s *server, name string) error {
	began := time.Now()
	dials, err := e.lanes.Dials(name)
	if err != nil {
		return err
	}
	count := dials.Count()
	info, err := e.serverInfo(background, name)
	if field(info, "loading") == "1" {
		err = errLoading
	}
	if err != nil && s.known().answered && !withholds(err) {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.updateLocked(func(f *facts) {
		f.surveyed, f.dials, f.dialCount = began, dials, count
		if err == nil {
			now := time.Now()
			*f = e.withReport(*f, parseReport(info, now), now)
		}
	})
	return nil
}

// withholds reports whether err says that INFO is not to be had, as opposed to an outage.
func withholds(err error) bool {
	return redis.IsPermissionError(err) || lane.IsServerError(err) && !lane.IsRejection(err)
}
