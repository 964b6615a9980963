package guard

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxSuspects = 1024        // With names of 512 bytes these take less than 1 MB.
	suspectFor  = time.Minute // A suspect is forgotten once nothing has gone unanswered for this long.
)

// evidence records what the store has left unanswered. Without it, callers with short deadlines could
// never tell a frozen store from a healthy one. There are two kinds:
//
//   - The waits of callers add up until an answer comes. They do so for each shard if the store names its
//     shards, and otherwise for the whole store.
//   - A background release that gets no answer shows that its name or shard is down, whatever the others do.
//     The waits for one name cannot show that, since their deadlines may all be too short for a healthy store.
//
// All methods may be called concurrently, with or without Guard.mu.
type evidence struct {
	shardOf func(name string) string // It is nil unless the store names its shards.
	exists  atomic.Bool              // While it is false, an answer costs no mutex.

	mu       sync.Mutex
	whole    unanswered
	suspects map[part]*suspect
	answers  int       // It counts the answers that came while evidence existed.
	noted    time.Time // The newest suspect was noted then.
}

// part is the smallest part of a store that is known to fail as one. Only one of its fields is set.
type part struct{ shard, name string }

// suspect is a part that has not answered since a request to it.
type suspect struct {
	waited    unanswered // Only a shard has this.
	releasing time.Time  // The first background release was sent then, unless it is zero.
	answers   int        // It is evidence.answers at that time.
	noted     time.Time
}

// unanswered adds up how long callers have waited in vain.
type unanswered struct {
	total   time.Duration
	counted time.Time // Waits overlap, and the time up to here is already in total.
}

// add counts a wait, and returns the new sum.
func (u *unanswered) add(from, until time.Time) time.Duration {
	if from = latest(from, u.counted); until.After(from) {
		u.counted = until
		u.total += until.Sub(from)
	}
	return u.total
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
	e.whole.total = 0
	delete(e.suspects, p)
	if time.Since(e.noted) > suspectFor {
		e.suspects = nil
	}
	e.exists.Store(len(e.suspects) > 0)
}

// noteWait records that a caller has waited in vain for an answer about name. It returns for how long the
// store is known to have been silent to that name.
func (e *evidence) noteWait(name string, from, until time.Time) (silence time.Duration) {
	p := e.partOf(name)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.exists.Store(true)
	if p.shard == "" && e.find(p) == nil {
		return e.whole.add(from, until)
	}
	s := e.suspect(p)
	switch othersAnswer := s.answers != e.answers; {
	case p.shard != "":
		silence = s.waited.add(from, until)
	case othersAnswer: // This name fails by itself, so its waits must not count against other names.
		silence = e.whole.total
	default:
		silence = e.whole.add(from, until)
	}
	if s.releasing.IsZero() {
		return silence
	}
	return max(silence, until.Sub(s.releasing))
}

// noteRelease records that a background release of name is about to be sent.
func (e *evidence) noteRelease(name string) {
	p := e.partOf(name)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.exists.Store(true)
	if s := e.suspect(p); s.releasing.IsZero() {
		s.releasing, s.answers = time.Now(), e.answers
	}
}

// awaitsRelease reports whether name's part already owes the answer to a background release.
func (e *evidence) awaitsRelease(name string) bool {
	p := e.partOf(name)
	e.mu.Lock()
	defer e.mu.Unlock()
	s := e.find(p)
	return s != nil && !s.releasing.IsZero()
}

func (e *evidence) partOf(name string) part {
	if e.shardOf != nil {
		if shard := e.shardOf(name); shard != "" {
			return part{shard: shard}
		}
	}
	return part{name: name}
}

// find returns the suspect for p, or nil. evidence.mu is held.
func (e *evidence) find(p part) *suspect {
	if s := e.suspects[p]; s != nil && time.Since(s.noted) <= suspectFor {
		return s
	}
	return nil
}

// suspect notes p as a suspect, and forgets another if there are too many. evidence.mu is held.
func (e *evidence) suspect(p part) *suspect {
	s := e.find(p)
	if s == nil {
		for other := range e.suspects {
			if len(e.suspects) < maxSuspects {
				break
			}
			delete(e.suspects, other)
		}
		if e.suspects == nil {
			e.suspects = map[part]*suspect{}
		}
		s = &suspect{}
		e.suspects[p] = s
	}
	e.noted = time.Now()
	s.noted = e.noted
	return s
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
