package guard

import (
	"sync"
	"sync/atomic"
	"time"
)

const maxSuspects = 1024 // With names of 512 bytes these take less than 1 MB.

// evidence records what the store has left unanswered. Without it, callers with short deadlines could
// never tell a frozen store from a healthy one. There are two kinds:
//
//   - The waits of all callers add up until the store answers anything.
//   - A background release that gets no answer shows that its shard is down, whatever the others do. The waits
//     for one shard cannot show that, since their deadlines may all be too short for a healthy server. If the
//     store does not name its shards, each name counts as one.
//
// All methods may be called concurrently, with or without Guard.mu.
type evidence struct {
	shardOf func(name string) string // It is nil unless the store names its shards.
	exists  atomic.Bool              // While it is false, an answer costs no mutex.

	mu       sync.Mutex
	waited   time.Duration // Callers have waited this long in vain since the last answer.
	counted  time.Time     // Waits overlap, and the time up to here is already in waited.
	answers  int           // It counts the answers that came while evidence existed.
	suspects map[part]suspect
}

// part is the smallest part of a store that is known to fail as one. Only one of its fields is set.
type part struct{ shard, name string }

// suspect is a part that has not answered since a background release was sent to it.
type suspect struct {
	since   time.Time
	answers int // It is evidence.answers at that time.
}

// noteAnswer records that the store has answered a request about name.
func (e *evidence) noteAnswer(name string) {
	if !e.exists.Load() {
		return
	}
	p := e.partOf(name)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.answers++
	e.waited = 0
	delete(e.suspects, p)
	e.exists.Store(len(e.suspects) > 0)
}

// noteWait records that a caller has waited in vain for an answer about name. It returns for how long the
// store is known to have been silent to that name.
func (e *evidence) noteWait(name string, from, until time.Time) (silence time.Duration) {
	p := e.partOf(name)
	e.mu.Lock()
	defer e.mu.Unlock()
	s, suspected := e.suspects[p]
	failsAlone := suspected && s.answers != e.answers // Then its waits must not count against other names.
	from = latest(from, e.counted)
	if !failsAlone && until.After(from) {
		e.waited, e.counted = e.waited+until.Sub(from), until
		e.exists.Store(true)
	}
	if !suspected {
		return e.waited
	}
	return max(e.waited, until.Sub(s.since))
}

// noteRelease records that a background release of name is about to be sent. If there are too many
// suspects, it forgets another.
func (e *evidence) noteRelease(name string) {
	p := e.partOf(name)
	e.mu.Lock()
	defer e.mu.Unlock()
	if _, suspected := e.suspects[p]; suspected {
		return
	}
	for other := range e.suspects {
		if len(e.suspects) < maxSuspects {
			break
		}
		delete(e.suspects, other)
	}
	if e.suspects == nil {
		e.suspects = map[part]suspect{}
	}
	e.suspects[p] = suspect{since: time.Now(), answers: e.answers}
	e.exists.Store(true)
}

// suspectsName reports whether name's part already owes the answer to a background release.
func (e *evidence) suspectsName(name string) bool {
	p := e.partOf(name)
	e.mu.Lock()
	defer e.mu.Unlock()
	_, suspected := e.suspects[p]
	return suspected
}

// forgetSuspects is for when no background release is left whose answer could clear one.
func (e *evidence) forgetSuspects() {
	e.mu.Lock()
	defer e.mu.Unlock()
	clear(e.suspects)
}

func (e *evidence) partOf(name string) part {
	if e.shardOf != nil {
		if shard := e.shardOf(name); shard != "" {
			return part{shard: shard}
		}
	}
	return part{name: name}
}

// shardsOf returns the method Shard of a store, or nil if it has none. A panic leaves the shard unknown.
func shardsOf(store Store) func(name string) string {
	sharded, ok := As[interface{ Shard(name string) string }](store)
	if !ok {
		return nil
	}
	return func(name string) (shard string) {
		contain("the store's Shard", func() { shard = sharded.Shard(name) })
		return shard
	}
}
