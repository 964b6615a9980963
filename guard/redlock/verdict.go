package redlock

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// This file says why a majority has not done what it was asked.

// minority is the most nodes that can refuse or fail while the others are still a majority.
func (q *quorum) minority() int { return len(q.nodes) - q.need }

// knowsWhyNot reports, for a round that cannot be granted any more, whether the remaining answers leave its error as it is.
func (t *tally) knowsWhyNot() bool {
	q, refusals, open := t.quorum, t.count(refused), t.count(pending)
	final := t.countIf(failed, func(s *slot) bool { return permanent(s.err) })
	if final < q.need && final+open >= q.need {
		return false // The remaining nodes decide whether this is an outage or final.
	}
	surelyHeld := refusals > q.minority() && !t.disputed()
	neverHeld := refusals+open <= q.minority()
	mayBecomeSplit := !t.majorityHasAnswered() && t.count(accepted)+refusals+open >= q.need
	return surelyHeld || neverHeld && !mayBecomeSplit
}

// decided reports whether the remaining answers cannot change the outcome of a renewal or a
// release, which is success, a lost lease, or an outage.
func (t *tally) decided() bool {
	most := max(t.count(accepted), t.count(lost))
	return most >= t.quorum.need || most+t.count(pending) < t.quorum.need
}

// verdict says why a round was not granted. The name is held if it would be even
// if every node that did not answer had granted it.
func (t *tally) verdict(name string) error {
	q, refusals := t.quorum, t.count(refused)
	blocked := refusals > q.minority()
	split := refusals > 0 && refusals+t.count(accepted) >= q.need
	if !blocked && !split {
		return t.failure(named(name))
	}
	commonest, _ := t.commonest()
	e := *commonest
	lastingResult := e.Value != "" && e.RetryIn > shortTTL
	if lastingResult && refusals < q.need && t.count(pending) == 0 {
		return &quorumError{name, append(t.errors(), errMinorityValue), q.need}
	}
	left := make([]time.Duration, len(q.nodes)) // It is 0 for a node that is free, or has not answered.
	for s := range t.all(refused) {
		left[s.node.number-1] = s.held.RetryIn
		e.Mark = max(e.Mark, s.held.Mark)
		e.Foreign = e.Foreign || s.held.Foreign
	}
	e.Value, e.Rests = t.cachedResult()
	slices.Sort(left)
	e.Wake, e.RetryIn = nil, left[q.need-1] // A majority may be free by then.
	return t.heldBy(&e)
}

// errMinorityValue reports a state that cannot be decided. The result may be valid, so the function
// must not run again. It may also have been dropped or replaced, so it must not be returned.
var errMinorityValue = errors.New("a minority has a cached result, which only the unreachable nodes can confirm")

// commonest returns the refusal that most nodes gave, and their number.
func (t *tally) commonest() (held *guard.HeldError, nodes int) {
	s, nodes := t.largestGroup(refused, func(a, b *slot) bool { return a.token == b.token && a.held.Value == b.held.Value })
	if s == nil {
		return nil, 0
	}
	return s.held, nodes
}

// disputed reports whether the refusals disagree in a way that will not pass by itself, so that
// the remaining nodes have to be heard.
func (t *tally) disputed() bool {
	_, same := t.commonest()
	noMajority, long := same < t.quorum.need, t.countIf(refused, isLasting)
	if long == 0 {
		return noMajority && t.countIf(refused, isReserved) > 0
	}
	return noMajority || long < t.count(refused) // A node that has missed a long renewal would make the lease look short.
}

func isLasting(s *slot) bool { return lasting(s.held.State) }

// isReserved reports whether a node has no holder, and has refused only because it is the turn of a waiter.
func isReserved(s *slot) bool { return s.held.Token == 0 && s.held.RetryIn == 0 && !s.held.Foreign }

// cachedResult returns the value that a majority has, and whether the name is in a cool-down there. A node that was
// unreachable may still have an older one.
func (t *tally) cachedResult() (value string, coolDown bool) {
	s, nodes := t.largestGroup(refused, func(a, b *slot) bool { return b.held.Rests && a.held.Value == b.held.Value })
	if nodes < t.quorum.need {
		return "", false
	}
	return s.held.Value, true
}

// heldBy returns the refusal as it is if one holder has a majority, and otherwise a [splitError]. Two callers that
// ask in the same microsecond can have the same token, so that alone does not identify a holder.
func (t *tally) heldBy(e *guard.HeldError) error {
	_, nodes := t.largestGroup(refused, func(a, b *slot) bool {
		return a.token == b.token && a.held.Holder == b.held.Holder && a.held.Trace == b.held.Trace
	})
	if nodes >= t.quorum.need {
		return e
	}
	if t.count(refused) < t.quorum.need {
		return &splitError{e, ""}
	}
	var between []string
	for s := range t.all(refused) {
		between = append(between, fmt.Sprint(s.node.number, " ", s.token))
	}
	return &splitError{e, strings.Join(between, " ")}
}

// splitError is a refusal by several who may all have to give up.
type splitError struct {
	*guard.HeldError
	between string // who has which nodes; "" unless a majority is taken
}

func (e *splitError) Unwrap() error { return e.HeldError }

// failure says why a majority did not do what it was asked. What so many nodes
// say that the others are no majority is the quorum's answer.
func (t *tally) failure(l guard.Lease) error {
	q := t.quorum
	if t.count(lost) > q.minority() {
		return t.lostError(l)
	}
	errs, rejections := t.errors(), 0
	for _, err := range errs {
		if rejects(err) {
			rejections++
		}
		if rejections > q.minority() {
			return err
		}
	}
	return &quorumError{l.Name, errs, q.need}
}

// releaseFailure is failure for a release. If the lease has outlasted a Break on a minority, an earlier copy of the
// release may have ended it.
func (t *tally) releaseFailure(l guard.Lease) error {
	forced, minority := t.countLost(guard.LostForced), t.quorum.minority()
	outlastedBreak := forced > 0 && forced <= minority
	if outlastedBreak && t.count(lost) > minority {
		return &guard.LostError{Name: l.Name, Token: l.Token, Reason: guard.LostGone}
	}
	return t.failure(l)
}

// errors returns the errors of the nodes that have failed or lost the lease.
func (t *tally) errors() (errs []error) {
	for i := range t.slots {
		if s := &t.slots[i]; s.outcome == failed || s.outcome == lost {
			errs = append(errs, fmt.Errorf("node %d: %w", s.node.number, nodeError{s.err}))
		}
	}
	return errs
}

// lostError has the most telling reason that any node has given.
func (t *tally) lostError(l guard.Lease) *guard.LostError {
	e := &guard.LostError{Name: l.Name, Token: l.Token, Reason: guard.LostGone}
	switch {
	case t.countLost(guard.LostForced) > 0:
		e.Reason = guard.LostForced
	case t.countLost(guard.LostTaken) > 0:
		e.Reason = guard.LostTaken
	}
	return e
}

// countLost counts the nodes that have lost the lease for a reason.
func (t *tally) countLost(reason string) int {
	return t.countIf(lost, func(s *slot) bool {
		e, ok := errors.AsType[*guard.LostError](s.err)
		return ok && e.Reason == reason
	})
}

func isLost(err error) bool { return errors.Is(err, guard.ErrLost) }

// quorumError is an [ErrUnavailable] with what each failing node said.
type quorumError struct {
	name string
	errs []error
	need int
}

func (e *quorumError) Error() string {
	texts := make([]string, len(e.errs))
	for i, err := range e.errs {
		texts[i] = err.Error()
	}
	return fmt.Sprintf("guard: store unavailable for %q: no majority of %d nodes: %s", e.name, e.need, strings.Join(texts, "; "))
}

func (e *quorumError) Is(target error) bool { return target == guard.ErrUnavailable }
func (e *quorumError) ErrorType() string    { return "unavailable" }

// Unwrap leaves out what would let a minority speak for the quorum. Its lease is not lost, and a
// Guard gives up on any error that matches ErrInvalid or ErrUnsupported.
func (e *quorumError) Unwrap() []error {
	final := e.Permanent()
	return slices.DeleteFunc(slices.Clone(e.errs), func(err error) bool { return isLost(err) || !final && rejects(err) })
}

// Permanent reports whether asking again is of no use: so many nodes say so that
// the others are no majority.
func (e *quorumError) Permanent() bool { return countPermanent(e.errs) >= e.need }

// Refused keeps the error of a single node from speaking for the quorum, see [round.fail].
func (*quorumError) Refused() bool { return false }

// notExclusiveError is a [guard.ErrUnsupported] without that error's text, which blames the server.
type notExclusiveError struct{}

func (notExclusiveError) Unwrap() error { return guard.ErrUnsupported }

func (notExclusiveError) Error() string {
	return "redlock: only exclusive locks are supported: AtMost would admit too many, because each holder needs a permit on " +
		"only a majority of the nodes, and Shared would let readers starve a writer, because waiters cannot always queue"
}

func ranOutError(r guard.Request, took time.Duration) error {
	return fmt.Errorf("%w: the round for %q took %v, longer than its TTL of %v allows", guard.ErrUnavailable, r.Name,
		took.Round(time.Millisecond), r.TTL)
}

// permanent reports whether the node has answered, and would answer the same again.
func permanent(err error) bool {
	var p interface{ Permanent() bool }
	return rejects(err) || (errors.As(err, &p) && p.Permanent())
}

func rejects(err error) bool {
	return errors.Is(err, guard.ErrInvalid) || errors.Is(err, guard.ErrUnsupported)
}

// countPermanent counts the nodes that need somebody to act. One that lacks a lease does not.
func countPermanent(errs []error) (n int) {
	for _, err := range errs {
		if permanent(err) && !isLost(err) {
			n++
		}
	}
	return n
}

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{guard.ErrInvalid}, args...)...)
}
