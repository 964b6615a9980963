package cas

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/record"
)

// This file answers the calls of waiters from a read where it can, so that they leave the row to the writes
// that grant, renew and release. It only omits writes. A position and a turn last as long as package record
// says, so a killed waiter costs no more, and older versions of holdfast can share the row.

// longHoldMargin is added to the margin during a long hold, so that a waiter has at least 2 s for its refresh.
const longHoldMargin = 1500 * time.Millisecond

// drawRefreshMargin returns how long before its end a process refreshes a position. The positions behind one
// lease end together, so the margin is random. It is below the shortest life of a position, which is 2 s.
func drawRefreshMargin() time.Duration {
	const least = 2*maxPollPause + record.Turn // After a poll, the write has as much time as a claim.
	return least + rand.N(least)
}

// needsRefresh reports whether owner has a position in row that is about to end. During a long hold it says so
// earlier, so that a stall of the server does not cost the position. A queue that moves would gain little by that.
func (s *Store) needsRefresh(row Row, owner string) bool {
	at := row.Position(owner)
	if at < 0 {
		return false
	}
	w, holder := row.Queue[at], row.Blocker(row.Now)
	// RetryIn keeps the margin below the life of a refreshed position, which would otherwise be due again at once.
	forLongHold := min(holder.Age, holder.RetryIn, longHoldMargin)
	return w.Until.Sub(row.Now) < s.refreshMargin+forLongHold+w.Slack
}

// competition is what one read shows of the other processes that want a name.
type competition struct {
	row      Row // Its notes are applied.
	hasNotes bool
	pause    time.Duration // This much is left of the pause of this process.
}

// yield applies the notes of in to row, and answers the operations that need no write. receipt is the
// number of the stored receipt of this process.
func (u *update) yield(row Row, in inbox, receipt int64) {
	s := u.store
	for _, op := range u.ops {
		op.cannotYield, op.isQueued = s.isWriteNeeded(op, row, in, receipt), row.Position(op.Owner) >= 0
	}
	c := competition{row: row, hasNotes: len(in.notes) > 0, pause: s.pauseLeft(row)}
	wasTurnDue := row.TurnIsDue() // A note may start that turn, but only in this copy of the record.
	in.apply(row)
	// An expired note suggests that its process has died, except on a saturated row, where all notes arrive late.
	isSaturated := c.pause > 0 && len(in.notes) >= smallFleet
	hasOrphanedNote := !isSaturated && slices.ContainsFunc(in.notes, func(n note) bool { return !row.Now.Before(n.Until) })
	startsTurn := (wasTurnDue || row.TurnIsDue()) && !c.leavesRowToOthers()
	if hasOrphanedNote || startsTurn { // Any operation writes then, since nobody else may be alive to do it.
		return
	}
	mayLeaveQuietly := c.pause > 0 && s.isSettled(u.name, receipt)
	u.answer(func(op *operation) bool {
		switch {
		case op.cannotYield:
			return false
		case op.isAbandonment():
			op.result = result{}
			return mayLeaveQuietly && row.Holder(op.Owner) == nil && row.Position(op.Owner) < 0
		}
		return op.isAcquisition() && c.keepsOut(op) && u.refuseFromRead(op, c)
	})
}

// isWriteNeeded reports whether op has to write because of what is stored in row. An abandonment may leave
// its note to the first waiter, which applies all notes, unless the others are waiting for its owner.
func (s *Store) isWriteNeeded(op *operation, row Row, in inbox, receipt int64) bool {
	if !op.isAbandonment() {
		return op.needsReceipt(receipt) || s.needsRefresh(row, op.Owner)
	}
	isWaitedFor := row.Holder(op.Owner) != nil || row.Position(op.Owner) == 0
	hasOwnNote := slices.ContainsFunc(in.notes, func(n note) bool { return n.From == s.id })
	return isWaitedFor || hasOwnNote && len(row.Queue) == 0
}

// leavesRowToOthers reports whether this process pauses while others are writing.
func (c competition) leavesRowToOthers() bool { return c.pause > 0 && c.hasNotes }

// keepsOut reports whether the acquisition op is to be refused. A waiter for an exclusive lock does not race
// for a free name while it leaves the row to others. A Try always does, since a refusal would skip its work.
func (c competition) keepsOut(op *operation) bool {
	row := c.row
	if row.Holder(op.Owner) != nil || row.IsRetired(op.Owner, row.Now) {
		return false
	}
	wouldRace := op.Queue && op.Permits == 0 && len(row.Queue) == 0
	return row.Blocks(op.Owner, op.Permits) || wouldRace && c.leavesRowToOthers()
}

// refuseFromRead sets the refusal of op and reports true, unless op has a reason to write.
func (u *update) refuseFromRead(op *operation, c competition) bool {
	row := c.row
	res, isFull := result{position: row.Position(op.Owner)}, len(row.Queue) >= maxWaiters
	switch {
	case res.position >= 0:
		appliesAllNotes := res.position == 0 && c.hasNotes
		appliesOwnNote := !op.isQueued && c.pause == 0
		leavesWithValue := row.Value != ""
		if appliesAllNotes || appliesOwnNote || leavesWithValue {
			return false
		}
	case c.pause > 0 && !op.Queue:
		if u.store.isMakingWay(row) {
			return false
		}
	case c.pause > 0:
		if !isFull {
			res.position, res.joinsIn = len(row.Queue), c.pause
		}
	case op.Queue && isFull: // Otherwise all who are outside would write whenever a position becomes free.
		u.store.startPause(u.name, writePause{perProcess: usualPause})
	default:
		return false
	}
	res.held = row.Refusal(row.Now)
	if res.position >= 0 && res.held.RetryIn == 0 {
		res.held.RetryIn = record.Turn
	}
	res.err = res.held
	op.result = res
	return true
}

// noteUnsettled records an attempt that may still grant the name: its write has failed, or has posted a claim.
func (s *Store) noteUnsettled(name string, seq int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	latest, _ := s.unsettled.Get(name)
	s.unsettled.Put(name, max(latest, seq), maxNoteLife)
}

// isSettled reports whether no earlier attempt of this process can still grant the name: the calling worker
// is the only one, and the receipt with that number voids the notes. An abandonment then has nothing to defeat.
func (s *Store) isSettled(name string, receipt int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.batches[name]
	isOnlyWorker := b != nil && b.workers == 1
	seq, recent := s.unsettled.Get(name)
	return isOnlyWorker && (!recent || seq <= receipt)
}
