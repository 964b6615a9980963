package pgstore

import (
	"container/list"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

const (
	maxFlying = 2  // writes of a verb that are on their way; more only keep the server busy
	maxBatch  = 64 // calls in a statement

	// confirmAfter is longer than a healthy replicated commit, and shorter than anybody takes to cancel one that hangs.
	confirmAfter = 200 * time.Millisecond
)

// durable are the replies whose commit waits for the disk and for a synchronous standby.
var durable = []string{"granted", "renewed", "saved"}

// verb is a function of the schema, or a read of one name. A call of it goes at once while few statements are on their way.
// Those that come meanwhile share the next one, and so its round trip and its commit, which are what takes time. No timer
// holds any back.
type verb struct {
	store  *Store
	query  string // takes a JSON array of argument lists, and returns a row for each
	writes bool
	urgent bool // Its calls do not wait for a statement whose callers have all left.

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
	return &verb{store: s, writes: true, query: "SELECT " + columns +
		", said IN ('" + strings.Join(durable, "', '") + "') AND current_setting('synchronous_standby_names') <> '', " + identity +
		" FROM json_array_elements(" + calls + ") a, " + s.qualified(function)}
}

type call struct {
	ctx    context.Context // It is the caller's.
	args   arguments
	answer []any         // as for Scan; that of a write begins with the *string for the reply
	done   chan struct{} // It is closed once err is set.
	err    error

	// verb.mu protects these three.
	batch *batch // It is nil while the call is in the queue.
	sent  bool   // A statement with this call got a connection.
	over  bool   // Its caller has returned, so it must not be sent if it has not been.

	replicated bool          // Its commit had to wait for a standby.
	took       time.Duration // of its statement
}

func (c *call) isDurable() bool { return slices.Contains(durable, *c.answer[0].(*string)) }

// do makes one call. After an error answer must not be read: the statement may still be on its way.
// If sent is false, the call has not reached the server and never will.
func (v *verb) do(ctx context.Context, args arguments, answer ...any) (sent bool, err error) {
	if ctx.Err() != nil {
		return false, context.Cause(ctx)
	}
	limit := time.NewTimer(storekit.CallLimit)
	defer limit.Stop()
	c := v.newCall(ctx, args, answer)
	if sent, err = v.submit(c, limit.C); err != nil || !c.replicated || c.took < confirmAfter {
		return sent, err
	}
	// If the wait for a standby is cancelled, PostgreSQL reports success with a warning that database/sql
	// does not pass on. The repeated call writes again, so its commit waits for both.
	// Source: SyncRepWaitForLSN, https://github.com/postgres/postgres/blob/master/src/backend/replication/syncrep.c
	_, err = v.submit(v.newCall(ctx, args, answer), limit.C)
	return true, err
}

func (v *verb) newCall(ctx context.Context, args arguments, answer []any) *call {
	c := &call{ctx: ctx, args: args, done: make(chan struct{})}
	c.answer = append(make([]any, 0, len(answer)+1), answer...)
	if v.writes {
		c.answer = append(c.answer, &c.replicated)
	}
	return c
}

// submit queues c and waits for its answer.
func (v *verb) submit(c *call, limit <-chan time.Time) (sent bool, err error) {
	v.mu.Lock()
	queued := v.queue.PushBack(c)
	v.sendLocked()
	v.mu.Unlock()
	answered := false
	select {
	case <-c.done:
		answered, err = true, c.err
	case <-c.ctx.Done():
		err = c.ctx.Err()
	case <-limit:
		err = errSilent
	}
	err = v.store.explain(c.ctx, &v.access, err)
	v.mu.Lock()
	defer v.mu.Unlock()
	c.over = true
	switch {
	case answered:
	case c.batch != nil:
		c.batch.leaveLocked()
	default:
		v.queue.Remove(queued)
	}
	return c.sent, err
}

// sendLocked sends what has gathered, if there is room for one more statement.
func (v *verb) sendLocked() {
	if v.queue.Len() == 0 || !v.hasRoomLocked() {
		return
	}
	calls := make([]*call, min(v.queue.Len(), maxBatch))
	for i := range calls {
		calls[i] = v.queue.Remove(v.queue.Front()).(*call)
	}
	v.sendBatchLocked(calls)
}

// hasRoomLocked reports whether a statement may go. Reads have no commit to share, so they wait only for a connection.
func (v *verb) hasRoomLocked() bool {
	if v.writes {
		return v.flying < maxFlying
	}
	return v.flying == 0 || v.store.pool.hasSpareConnection()
}
