package lockpage

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// answer is what the store said of a lock. Its slices are never modified.
type answer struct {
	at       time.Time // The holders are those of this time.
	holders  []*holder
	changed  time.Time // The newest holder got the lock after this. It is zero if that is not known.
	wasTaken bool      // This answer or an earlier one had a holder.

	inspected time.Time // The queue is that of this time. It is zero if only a scan has shown the holders.
	queue     []queued
	wanted    time.Time // Some process has been in the queue since this time, apart from short breaks.
	vacated   time.Time // The queue has been empty since this time. It is zero while somebody is in it.
	tried     time.Time // The last inspection was sent then.
	err       error     // of that inspection

	run     *runs.Run // the last one of a job; nil if none is known
	earlier *runs.Run // the last one that has an outcome
	loaded  time.Time // when the record of runs was read
}

// queued is an entry in the store's queue, which stands for a process.
type queued struct {
	label       string
	first, last time.Time // The page has seen it there between these times.
}

func (a answer) isTaken() bool  { return len(a.holders) > 0 || len(a.queue) > 0 }
func (a answer) rests() bool    { return len(a.holders) > 0 && a.holders[0].Rests }
func (a answer) isShared() bool { return len(a.holders) > 0 && a.holders[0].Places > 0 }

// oldestHold returns 0 if the store does not report ages.
func (a answer) oldestHold() (oldest time.Duration) {
	for _, h := range a.holders {
		age, _ := h.HeldFor()
		oldest = max(oldest, age)
	}
	return oldest
}

// withHolders returns a with new holders, which take over what was known of them.
func (a answer) withHolders(holders []*holder, at time.Time) answer {
	before := make(map[holderID]*holder, len(a.holders))
	for _, h := range a.holders {
		before[idOf(h.State)] = h
	}
	stayed := 0
	for _, h := range holders {
		if old := before[idOf(h.State)]; old != nil {
			h.follow(old)
			stayed++
		}
	}
	hadAllHolders := !a.isShared() || a.inspected.Equal(a.at)
	changedHands := stayed < len(holders)
	if changedHands && hadAllHolders {
		a.changed = a.at
	}
	if changedHands && !a.movesSlowly(at) { // Each process may have had its turn, and have queued again.
		a.queue = nil
	}
	a.at, a.holders, a.inspected = at, holders, time.Time{}
	a.wasTaken = a.wasTaken || len(holders) > 0
	return a
}

// movesSlowly reports whether the lock was seen a moment before now, in a hold that had outlasted a look.
func (a answer) movesSlowly(now time.Time) bool {
	isLong := func(h *holder) bool { return h.seen.Sub(h.first) >= lookEvery }
	isShort := func(h *holder) bool { return !isLong(h) }
	return now.Sub(a.at) < recent && len(a.holders) > 0 && !slices.ContainsFunc(a.holders, isShort)
}

// withInspection returns a after the store has shown its holders and its queue.
func (a answer) withInspection(states, queue []guard.State, at time.Time) answer {
	holders := make([]*holder, len(states))
	for i, s := range states {
		holders[i] = newHolder(s, at)
	}
	a = a.withHolders(holders, at)
	before := map[string][]time.Time{} // Replicas may have the same label.
	for _, q := range a.queue {
		before[q.label] = append(before[q.label], q.first)
	}
	a.inspected, a.queue = at, make([]queued, len(queue))
	for i, s := range queue {
		a.queue[i] = queued{label: s.Holder, first: at, last: at}
		if times := before[s.Holder]; len(times) > 0 {
			a.queue[i].first, before[s.Holder] = times[0], times[1:]
		}
	}
	return a.withDemand(at)
}

// withDemand notes whether anybody is in the queue. Processes that give up and are followed by others wait as one.
func (a answer) withDemand(at time.Time) answer {
	if len(a.queue) == 0 {
		a.vacated = cmp.Or(a.vacated, at)
		return a
	}
	hadBreak := !a.vacated.IsZero() && at.Sub(a.vacated) > retryPause
	if a.wanted.IsZero() || hadBreak {
		a.wanted = at
	}
	a.vacated = time.Time{}
	return a
}

// holder is what is known of a holder in another process.
type holder struct {
	guard.State

	first  time.Time     // when it was seen first
	seen   time.Time     // when the store said so
	most   time.Duration // the most that was left of its lease
	again  bool          // the store was asked more than once
	renews bool          // it was seen to extend its lease
	cached bool          // the name has a cached result
}

// holderID tells holders apart. Those who share a lock may have no token.
type holderID struct {
	token fence.Token
	label string
}

func idOf(s guard.State) holderID { return holderID{s.Token, s.Holder} }

// is reports whether s is about the same holder.
func (h *holder) is(s guard.State) bool { return h != nil && idOf(h.State) == idOf(s) }

// newHolder returns the holder that the store has answered with at the given time.
func newHolder(s guard.State, at time.Time) *holder {
	h := &holder{State: s, first: at, seen: at, most: s.RetryIn, cached: s.Value != ""}
	h.Value = "" // may be large, and is not shown
	return h
}

// follow adds to h what an earlier answer about the same holder has shown.
func (h *holder) follow(old *holder) {
	extended := h.seen.Add(h.RetryIn).Sub(old.seen.Add(old.RetryIn))
	wasRenewed := h.RetryIn > 0 && extended > slack+h.Skew
	h.first, h.again, h.most, h.renews = old.first, true, max(old.most, h.RetryIn), old.renews || wasRenewed
}

// slack is by how much two answers about one lease may differ without a renewal.
const slack = 100 * time.Millisecond
