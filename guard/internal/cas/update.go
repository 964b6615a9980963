package cas

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/record"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// update applies operations to one record until all are answered.
type update struct {
	store *Store
	batch *batch
	name  string
	ops   []*operation
	last  Row  // It has a record if this process has written one from which a release can start.
	sweep bool // One is reserved. It begins after the answers, since its list could hold them up on a shared connection.
}

// answer sends the results of the operations for which done is true. It removes those, and the withdrawn ones.
func (u *update) answer(done func(*operation) bool) {
	u.ops = slices.DeleteFunc(u.ops, func(op *operation) bool {
		isAnswered := done(op)
		isOver := isAnswered || op.withdrawn.Load()
		op.isOver.Store(isOver)
		if isAnswered {
			op.result.mayBeGranted = op.result.held != nil && op.Queue && op.seq > 0
			op.answer <- op.result
		}
		return isOver
	})
	if u.sweep && len(u.ops) == 0 {
		u.sweep = false
		u.store.startSweep()
	}
}

// attempt reads and writes at most once.
func (u *update) attempt() (err error) {
	// The number is drawn before withdrawn operations are dropped, so their abandonment gets a higher one.
	s, began, seq := u.store, time.Now(), u.store.seq.Add(1)
	row, first := u.last, u.ops[0]
	unread := row.Record != nil && len(u.ops) == 1 && first.Verb == verbRelease && first.Token != 0 && first.TTL == 0 && first.seq == 0 && began.Before(first.until)
	if unread { // Such a release does not depend on the time. The row may be out of date, so only a successful write is an answer.
		seq = 0 // Its time is too old for a note or a receipt.
	} else if row, err = s.readFor(u.name, u.ops); err != nil {
		return err
	}
	row.Compact(row.Now)
	in := decodeInbox(row)
	receipt := in.receipts[s.id].Seq // It is taken now, because applying the notes adds receipts that are not stored.
	u.answer(func(op *operation) bool {
		op.read.Store(true) // A caller who withdraws either sees this, or is dropped before any write.
		return op.shown(row, in, s.id) || op.outrun(row)
	})
	if s.poster != nil {
		u.yield(row, in, receipt)
	}
	if len(u.ops) == 0 {
		return nil
	}
	readTook := time.Since(began)
	mustWrite := len(in.notes) > 0 || slices.ContainsFunc(u.ops, func(op *operation) bool { return op.needsReceipt(receipt) })
	row.Updated = row.Now
	before, _ := Encode(row.Record) // A record that cannot be encoded fails below.
	post := u.apply(row, in, seq, readTook)
	data, err := Encode(row.Record)
	switch {
	case err != nil:
		return storekit.Unavailable(err)
	case unread && first.result.err != nil:
		return nil //nolint:nilerr // The next attempt reads the row.
	case mustWrite || !bytes.Equal(before, data):
		u.offerRefusals()
		empty := s.createsEmpty(row)
		written, err := u.write(row, data, post, empty)
		postedClaim := !written && post.Note != nil && slices.ContainsFunc(u.ops, (*operation).isClaim)
		if postedClaim || err != nil {
			s.noteUnsettled(u.name, seq)
		}
		if err != nil {
			return err
		}
		s.attempt.Store(int64(min(time.Since(began), maxAttempt)))
		creationLost := row.Version == "" && !written
		if empty || creationLost {
			return nil // The next attempt reads the new row, and applies the calls.
		}
		if !written {
			u.lose(receipt, time.Since(began)-2*readTook)
			return nil
		}
	}
	u.answer(func(*operation) bool { return true })
	return nil
}

// lose follows a write that has lost its race, after about that time on the server. It answers the refusals
// that stand, since a Guard takes a wait without a refusal for an outage.
func (u *update) lose(receipt int64, onServer time.Duration) {
	u.pauseAfterLoss(onServer)
	// A refusal stands unless an unposted call may have caused it.
	stands := !slices.ContainsFunc(u.ops, func(op *operation) bool { return op.result.err == nil && op.seq == 0 })
	u.answer(func(op *operation) bool {
		op.lost = true
		return stands && op.result.err != nil && !op.needsReceipt(receipt)
	})
}

// apply runs the operations that the inbox has not carried out. It returns the change to the inbox.
func (u *update) apply(row Row, in inbox, seq int64, readTook time.Duration) (p Post) {
	s := u.store
	// Its life covers a write and the next read with room to spare, yet a dead process's note soon expires.
	life := min(time.Second+4*(readTook+time.Duration(s.attempt.Load())), maxNoteLife)
	mine := note{From: s.id, Seq: seq, Read: row.Now, Until: row.Now.Add(life)}
	mayPost := row.Inbox != nil && seq > 0
	for _, op := range u.ops {
		if !op.until.IsZero() {
			p.ByHolder = true
		}
		if op.shown(row, in, s.id) {
			continue
		}
		if op.Queue { // A new process knows its round trip only after a read.
			op.Slack = s.slack()
		}
		op.result = op.apply(row.Record, row.Now)
		// If a Try is refused after it has posted, it has to write until it has a receipt. A crowd cannot afford that.
		withholdsNote := op.isTry() && op.seq == 0 && s.pauseLeft(row) > 0
		if c, ok := op.toPost(); ok && mayPost && !withholdsNote {
			if mine.Calls = append(mine.Calls, c); op.result.err == nil {
				op.seq, op.posted = seq, row.Now
			}
		}
	}
	if extra := len(row.Retired) - maxRetired; extra > 0 {
		byEnd := func(a, b string) int { return row.Retired[a].Until.Compare(row.Retired[b].Until) }
		for _, owner := range slices.SortedFunc(maps.Keys(row.Retired), byEnd)[:extra] {
			delete(row.Retired, owner)
		}
	}
	if row.Inbox != nil {
		in.acknowledge(s.id, seq, row.Now)
		p.Receipts = encodeNotes(slices.Collect(maps.Values(in.receipts))...)
	}
	if mine.Calls != nil {
		p.Note = encodeNotes(mine)
		p.NoteHasValue = slices.ContainsFunc(mine.Calls, func(c call) bool { return c.Value != "" })
	}
	return p
}

// createsEmpty reports whether row is missing and has to be created without the calls. A sweep brings "no row" back,
// so a late creation could grant an old token, and only a Poster refuses one. Even there the store must have been able
// to change a row. Otherwise a user without that right would get a lock that it can neither renew nor release.
func (s *Store) createsEmpty(row Row) bool {
	return row.Version == "" && (s.poster == nil || !s.canUpdate.Load())
}

// write stores data, or an empty record in its place.
func (u *update) write(row Row, data []byte, p Post, empty bool) (written bool, err error) {
	s, creates := u.store, row.Version == ""
	if empty {
		row.Record = &record.Record{Name: u.name, Updated: row.Now}
		data, _ = Encode(row.Record)
	}
	u.batch.writes.Add(1)
	defer u.batch.writes.Add(-1)
	err = s.request(s.working, func(ctx context.Context) error {
		if s.poster == nil || empty {
			row.Version, err = s.backend.Write(ctx, row, data)
		} else {
			row.Version, err = s.poster.WriteOrPost(ctx, row, data, p)
		}
		return err
	})
	written = err == nil && row.Version != ""
	if creates {
		isDue := s.sweepDue(written, err)
		if isDue && !u.sweep { // It is reserved before the answers, since a caller may close the store right after its own.
			u.sweep = s.reserveSweep()
		}
	} else {
		s.canUpdate.Store(err == nil)
	}
	if written && !empty {
		row.Inbox = p.Receipts
		s.noteWritten(row, len(data))
	}
	return written, err
}

// noteWritten remembers a small record with one holder, which saves the read of its release.
func (s *Store) noteWritten(row Row, size int) {
	if len(row.Holders) != 1 || len(row.Queue) > 0 || size+len(row.Inbox)+len(row.Object) > 4<<10 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.written) >= maxWritten {
		clear(s.written)
	}
	s.written[row.Name] = row
}
