package pgstore

import (
	"cmp"
	"container/list"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

const (
	maxFlying = 2  // statements of a verb that are on their way; more only keep the server busy
	maxBatch  = 64 // calls in a statement

	// confirmAfter is longer than a healthy replicated commit, and shorter than anybody takes to cancel one that hangs.
	confirmAfter = 200 * time.Millisecond
)

// durable are the replies whose commit waits for the disk and for a synchronous standby.
var durable = []string{"granted", "renewed", "saved"}

// verb is a function of the schema. A call of it goes at once while few statements are on their way.
// Those that come meanwhile share the next one, and so its commit, which is what takes time. No timer
// holds any back.
type verb struct {
	store  *Store
	query  string // takes a JSON array of argument lists, and returns a row for each
	urgent bool   // Its calls do not wait for a statement whose callers have all left.

	// The caller of do notes a success, since only the answer shows how far the function has got.
	access storekit.Access

	mu     sync.Mutex
	queue  list.List // of *call
	flying int
}

// newVerb returns the verb that selects columns from function, whose arguments are in the JSON array a.
// A call waits for a locked row for $2 at most. If this machine dies before it commits, the server
// gives up the transaction. Two columns follow: whether the answer relies on a standby, and [identity].
//
// JIT is off because the generic plan of holdfast_tally expects one row in 200. In a table of millions its
// estimated cost exceeds jit_above_cost, and the server would compile it for each use of a shared lock.
func (s *Store) newVerb(columns, function string) *verb {
	calls := s.configured("$1::json", "'lock_timeout', $2", "'idle_in_transaction_session_timeout', '10s'", "'jit', 'off'",
		"'synchronous_commit', replace(current_setting('synchronous_commit'), 'local', 'on')")
	return &verb{store: s, query: "SELECT " + columns +
		", said IN ('" + strings.Join(durable, "', '") + "') AND current_setting('synchronous_standby_names') <> '', " + identity +
		" FROM json_array_elements(" + calls + ") a, " + s.qualified(function)}
}

type call struct {
	ctx    context.Context // It is the caller's.
	name   string
	args   []any  // after the name
	answer []any  // as for Scan, and begins with the *string for the reply
	leave  func() // tells its statement that nobody waits for this call; nil while it is in the queue
	done   chan error

	// verb.mu protects these two.
	sent bool // A statement with this call got a connection.
	over bool // Its caller has returned, so it must not be sent if it has not been.

	replicated bool          // Its commit had to wait for a standby.
	took       time.Duration // of its statement
}

func (c *call) isDurable() bool { return c.sent && slices.Contains(durable, *c.answer[0].(*string)) }

// do makes one call. After an error answer must not be read: the statement may still be on its way.
// If sent is false, the call has not reached the server and never will.
func (v *verb) do(ctx context.Context, name string, args []any, answer ...any) (sent bool, err error) {
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, storekit.CallLimit, errSilent)
	defer cancel()
	c := &call{name: name, args: args, answer: answer}
	if sent, err = v.submit(ctx, c); err != nil || !c.replicated || c.took < confirmAfter {
		return sent, err
	}
	// If the wait for a standby is cancelled, PostgreSQL reports success with a warning that database/sql
	// does not pass on. The repeated call writes again, so its commit waits for both.
	// Source: SyncRepWaitForLSN, https://github.com/postgres/postgres/blob/master/src/backend/replication/syncrep.c
	_, err = v.submit(ctx, &call{name: name, args: args, answer: answer})
	return true, err
}

// submit queues c and waits for its answer.
func (v *verb) submit(ctx context.Context, c *call) (sent bool, err error) {
	c.ctx, c.done = ctx, make(chan error, 1)
	v.mu.Lock()
	queued := v.queue.PushBack(c)
	v.sendLocked()
	v.mu.Unlock()
	answered := false
	select {
	case err = <-c.done:
		answered = true
	case <-ctx.Done():
		err = ctx.Err()
	}
	err = v.store.explain(ctx, &v.access, err)
	v.mu.Lock()
	defer v.mu.Unlock()
	c.over = true
	switch {
	case answered:
	case c.leave != nil:
		c.leave()
	default:
		v.queue.Remove(queued)
	}
	return c.sent, err
}

// sendLocked sends what has gathered, if there is a place for one more statement. The place is free
// again when the answer is there, when nobody waits for an urgent one, or when it takes long: others
// must not wait for a row that is locked or a connection that is dead.
func (v *verb) sendLocked() {
	if v.flying == maxFlying || v.queue.Len() == 0 {
		return
	}
	batch := make([]*call, min(v.queue.Len(), maxBatch))
	for i := range batch {
		batch[i] = v.queue.Remove(v.queue.Front()).(*call)
	}
	// No two statements wait for each other's rows if both take them in the same order.
	slices.SortStableFunc(batch, func(a, b *call) int { return cmp.Compare(a.name, b.name) })
	v.flying++
	values := untraced.Background // A statement for several callers belongs in the trace of none.
	if len(batch) == 1 {
		values = context.WithoutCancel(batch[0].ctx)
	}
	ctx, cancel := context.WithCancel(values)
	flies := true
	land := func() {
		if flies {
			flies = false
			v.flying--
			v.sendLocked()
		}
	}
	long := time.AfterFunc(doubtAfter, func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		land()
	})
	waiting := len(batch)
	for _, c := range batch {
		c.leave = func() {
			if waiting--; waiting == 0 {
				cancel()
			}
			if waiting == 0 && v.urgent {
				land()
			}
		}
	}
	go func() {
		ctx, stop := linger(ctx)
		v.send(ctx, batch)
		stop()
		cancel()
		long.Stop()
		v.mu.Lock()
		defer v.mu.Unlock()
		land()
	}()
}

// send sends a statement. What the server refuses may be the fault of a single call, so then each goes
// alone. So it does if a row is locked: those that the statement has locked already are in others' way.
func (v *verb) send(ctx context.Context, batch []*call) {
	sent := time.Now()
	err := v.store.query(ctx, statement{
		query:     v.query,
		bind:      func() ([]any, [][]any) { return v.bind(batch) },
		committed: func() bool { return slices.ContainsFunc(batch, (*call).isDurable) },
	})
	var alone sync.WaitGroup
	defer alone.Wait()
	for i, c := range batch {
		if len(batch) > 1 && err != nil && mayBeOneCall(err) {
			alone.Go(func() { v.send(ctx, batch[i:i+1]) })
		} else {
			c.took = time.Since(sent)
			c.done <- err
		}
	}
}

// bind marks the calls as sent, except those whose callers have left while there was no connection.
func (v *verb) bind(batch []*call) (args []any, answers [][]any) {
	lists, patience := make([][]any, 0, len(batch)), "5s"
	answers = make([][]any, 0, len(batch))
	v.mu.Lock()
	for _, c := range batch {
		if c.sent = c.sent || !c.over; c.sent {
			lists = append(lists, append([]any{c.name}, c.args...))
			answers = append(answers, append(slices.Clip(c.answer), &c.replicated))
		}
	}
	v.mu.Unlock()
	if len(batch) > 1 {
		patience = "300ms"
	}
	text, _ := json.Marshal(lists) //nolint:errchkjson // The arguments are strings, numbers and booleans.
	return []any{string(text), patience}, answers
}
