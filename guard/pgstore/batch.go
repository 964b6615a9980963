package pgstore

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/internal/untraced"
)

// batch is the statement for some calls of a verb.
type batch struct {
	verb   *verb
	flight flight
	began  time.Time
	calls  []*call
	bound  []*call // These are the calls that are sent. Only the flight's goroutine uses it.

	// partOf is set if the batch repeats one call of another, which waits for it. The fields below are then unused.
	partOf *sync.WaitGroup

	long *time.Timer // It lands a batch that has had no answer for [doubtAfter].

	// verb.mu protects these two.
	waiting int  // callers
	flies   bool // It counts in verb.flying.
}

// sendBatchLocked sends calls together. They stop counting in verb.flying when the answer is there, when nobody waits
// for an urgent one, or when it takes long: others must not wait for a row that is locked or a connection that is dead.
func (v *verb) sendBatchLocked(calls []*call) {
	// No two statements wait for each other's rows if both take them in the same order.
	slices.SortStableFunc(calls, func(a, b *call) int { return strings.Compare(a.args.name, b.args.name) })
	b := &batch{verb: v, began: time.Now(), calls: calls, waiting: len(calls), flies: true}
	for _, c := range calls {
		c.batch = b
	}
	v.flying++
	b.long = time.AfterFunc(doubtAfter, b.land)
	values := untraced.Background // A statement for several callers belongs in the trace of none.
	if len(calls) == 1 {
		values = context.WithoutCancel(calls[0].ctx)
	}
	b.flight.start(values, v.store, b)
}

// leaveLocked notes that a caller has returned without its answer.
func (b *batch) leaveLocked() {
	b.waiting--
	if b.waiting > 0 {
		return
	}
	b.flight.abandon()
	if b.verb.urgent {
		b.landLocked()
	}
}

// land takes the batch out of verb.flying, which makes room for the next one. Further calls do nothing.
func (b *batch) land() {
	b.verb.mu.Lock()
	defer b.verb.mu.Unlock()
	b.landLocked()
}

func (b *batch) landLocked() {
	if b.flies {
		b.flies = false
		b.verb.flying--
		b.verb.sendLocked()
	}
}

func (b *batch) bind() (query string, args []any) {
	b.bound = b.markSent()
	return b.verb.query, []any{argumentLists(b.bound), b.limit()}
}

// limit returns $2 of the verb's query, which keeps one call from holding up the others. For a write it is the longest
// wait for a locked row, and for a read the size of the largest answer.
func (b *batch) limit() any {
	isShared := len(b.calls) > 1
	switch {
	case b.verb.writes && isShared:
		return "300ms"
	case b.verb.writes:
		return "5s"
	case isShared:
		return maxSharedAnswer
	}
	return anySize
}

// markSent returns the calls to send, which leaves out those whose callers have left while there was no connection.
func (b *batch) markSent() []*call {
	b.verb.mu.Lock()
	defer b.verb.mu.Unlock()
	for _, c := range b.calls {
		c.sent = c.sent || !c.over
	}
	isUnsent := func(c *call) bool { return !c.sent }
	if !slices.ContainsFunc(b.calls, isUnsent) {
		return b.calls
	}
	return slices.DeleteFunc(slices.Clone(b.calls), isUnsent)
}

func (b *batch) columns(row int) []any { return b.bound[row].answer }
func (b *batch) writes() bool          { return b.verb.writes }
func (b *batch) committed() bool {
	return b.verb.writes && slices.ContainsFunc(b.bound, (*call).isDurable)
}

// end answers the calls. If the server has refused the statement, a single call may be at fault, so each is sent again
// alone. That includes a locked row, since a statement that waits for it blocks others with the rows that it has locked.
func (b *batch) end(err error) {
	if len(b.calls) > 1 && err != nil && mayBeOneCall(err) {
		b.sendEachAlone()
	} else {
		for _, c := range b.calls {
			c.err, c.took = err, time.Since(b.began)
			close(c.done)
		}
	}
	if b.partOf != nil {
		b.partOf.Done()
		return
	}
	b.long.Stop()
	b.land()
}

// sendEachAlone returns when all calls have their answers.
func (b *batch) sendEachAlone() {
	var parts sync.WaitGroup
	parts.Add(len(b.calls))
	for i := range b.calls {
		part := &batch{verb: b.verb, began: time.Now(), calls: b.calls[i : i+1], partOf: &parts}
		part.flight.start(b.flight.ctx, b.verb.store, part)
	}
	parts.Wait()
}
