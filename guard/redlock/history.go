package redlock

import (
	"crypto/sha256"
	"encoding/base64"
	"maps"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// contendedFor is how long a name counts as contended after a refusal.
const contendedFor = time.Second

// history remembers what later rounds need to know of those that have failed.
type history struct {
	mu      sync.Mutex
	byOwner storekit.Expiring[*past]
	byName  storekit.Expiring[*rivalry]
}

// past is what is kept of a caller whose last round has failed.
type past struct {
	undone uint64      // So many of its owners are retired; see [ownerOf].
	floor  fence.Token // This is the highest token that a refusal has reported.

	arrival  arrival
	position *position // It belongs to the current owner, or is nil.
}

// rivalry is what is kept of a name that others held a moment ago. It never changes.
type rivalry struct {
	seen map[*node]fence.Token // This is the holder's token on each node that has refused.
	free []*node               // These granted the name in the last round, in vain.
}

// of returns the past of a caller, which is zero if no round of it has failed.
func (h *history) of(owner string) past {
	h.mu.Lock()
	defer h.mu.Unlock()
	if p, _ := h.byOwner.Get(owner); p != nil {
		return *p
	}
	return past{}
}

// rivals returns who competes for a name, or nil if nobody does.
func (h *history) rivals(name string) *rivalry {
	if rivals, contended := h.byName.Get(name); contended {
		return rivals
	}
	return nil
}

// undone notes that a round has failed with these answers, and that its owner is retired.
func (h *history) undone(r *round, answers *tally) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.pastLocked(r.caller)
	p.undone = max(p.undone, r.number+1)
	h.noteRefusalsLocked(p, r.caller.Name, answers)
}

// refused notes that a round has ended at the gate or in the queue, with nothing to undo.
func (h *history) refused(r *round, answers *tally) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.noteRefusalsLocked(h.pastLocked(r.caller), r.caller.Name, answers)
}

// forgetRivals notes that nobody competes for a name, since it is in its cool-down.
func (h *history) forgetRivals(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.byName.Delete(name)
}

func (h *history) noteRefusalsLocked(p *past, name string, answers *tally) {
	if answers.count(refused) == 0 {
		return
	}
	next := &rivalry{seen: map[*node]fence.Token{}}
	if old, _ := h.byName.Get(name); old != nil { // A node that was not asked is as before.
		maps.Copy(next.seen, old.seen)
		next.free = old.free
	}
	for s := range answers.all(refused) {
		p.floor = max(p.floor, s.held.Mark)
		next.seen[s.node] = s.held.Token
	}
	if answers.count(accepted) > 0 {
		next.free = answers.nodes(accepted)
	}
	h.byName.Put(name, next, contendedFor)
}

func (h *history) pastLocked(r guard.Request) *past {
	p, _ := h.byOwner.Get(r.Owner)
	if p == nil {
		p = &past{}
	}
	h.byOwner.Put(r.Owner, p, r.TTL+cleanFor+time.Minute) // That is past what a late release of an earlier round could hit.
	return p
}

// ownerOf returns the owner that a caller uses after n of its rounds were undone. That is the caller's own at first,
// and then 128 bits that only somebody who knows it can tell.
func ownerOf(owner string, n uint64) string {
	if n == 0 {
		return owner
	}
	sum := sha256.Sum256([]byte(owner + "#" + strconv.FormatUint(n, 10)))
	return base64.RawURLEncoding.EncodeToString(sum[:16])
}
