package cas

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/record"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// update applies operations to one record until no other write comes between.
type update struct {
	store    *Store
	name     string
	ops      []*operation
	reserved string // the version that this update's reservation gave the row
}

func (u *update) dropWithdrawn() {
	u.ops = slices.DeleteFunc(u.ops, func(op *operation) bool { return op.withdrawn.Load() })
}

// attempt reads and writes at most once. It removes the operations that it has answered. The methods
// that it calls return neither answers nor an error if the attempt has to be repeated.
func (u *update) attempt() {
	var answers []error
	var err error
	if row, ok := u.store.takeWritten(u.name); ok && len(u.ops) == 1 && u.ops[0].timeless {
		answers, err = u.tryUnread(row)
	} else {
		answers, err = u.try()
	}
	if answers == nil && err == nil {
		return
	}
	for i, op := range u.ops {
		if err != nil {
			op.answer <- err
		} else {
			op.answer <- answers[i]
		}
	}
	u.ops = nil
}

func (u *update) try() ([]error, error) {
	if err := u.reserve(); err != nil {
		return nil, err
	}
	s, began := u.store, time.Now()
	row, err := s.read(s.life, u.name)
	if err != nil {
		return nil, err
	}
	for _, op := range u.ops { // This comes first, so that a caller who withdraws either sees it or is dropped.
		op.read.Store(true)
	}
	u.dropWithdrawn() // The owner of such a request may have been abandoned before this read.
	row.Compact(row.Now)
	if u.mustYield(row) {
		return u.yield(row, time.Since(began))
	}
	blocker := row.Blocker(row.Now)
	answers, data, err := u.apply(&row)
	if data == nil {
		return answers, err
	}
	u.noteDelay(blocker, answers)
	written, err := u.write(row, data)
	if err != nil {
		return nil, err
	}
	s.attempt.Store(int64(min(time.Since(began), MaxReservation)))
	switch {
	case row.Version == "": // The row exists now, and the next attempt applies the steps.
		return nil, nil
	case written:
		return answers, nil
	}
	u.noteDelay(blocker, nil)
	for _, op := range u.ops {
		op.conflicts, op.lost = op.conflicts+1, true
	}
	return nil, u.depart(u.answerSome(answers, refuseWaiter))
}

// answerSome answers and removes the operations for which early says so, and returns the answers of
// the others.
func (u *update) answerSome(answers []error, early func(*operation, error) (bool, error)) (rest []error) {
	var ops []*operation
	for i, op := range u.ops {
		if now, answer := early(op, answers[i]); now {
			op.answer <- answer
		} else {
			ops, rest = append(ops, op), append(rest, answers[i])
		}
	}
	u.ops = ops
	return rest
}

// apply runs the steps. It returns no data if nothing has to be written.
func (u *update) apply(row *Row) (answers []error, data []byte, err error) {
	row.Updated = row.Now
	before, err := encode(row.Record)
	if err != nil {
		return nil, nil, storekit.Unavailable(err)
	}
	answers = make([]error, len(u.ops))
	for i, op := range u.ops {
		answers[i] = op.step(row.Record, row.Now)
	}
	if data, err = encode(row.Record); err == nil && bytes.Equal(before, data) && (row.Reserved <= 0 || row.Version != u.reserved) {
		return answers, nil, nil
	}
	switch extra := len(row.Retired) - maxRetired; {
	case row.Version == "": // A sweep brings "no row" back, so a late creation must not grant its old token.
		row.Record = &record.Record{Name: u.name, Updated: row.Now}
		data, err = encode(row.Record)
	case extra > 0:
		byEnd := func(a, b string) int { return row.Retired[a].Until.Compare(row.Retired[b].Until) }
		for _, owner := range slices.SortedFunc(maps.Keys(row.Retired), byEnd)[:extra] {
			delete(row.Retired, owner)
		}
		data, err = encode(row.Record)
	}
	if err != nil {
		return nil, nil, storekit.Unavailable(err)
	}
	return answers, data, nil
}

func (u *update) write(row Row, data []byte) (written bool, err error) {
	s, creates := u.store, row.Version == ""
	err = s.request(s.life, func(ctx context.Context) error {
		row.Version, err = s.backend.Write(ctx, row, data)
		return err
	})
	if errors.Is(err, ErrFull) {
		s.sweepForRoom()
	}
	if err != nil || row.Version == "" {
		return false, err
	}
	if creates {
		s.sweepSometimes()
	}
	s.noteWritten(row, len(data))
	return true, nil
}

// noteDelay marks the operations that answers refuse, or all of them if there are no answers.
func (u *update) noteDelay(blocker guard.State, answers []error) {
	for i, op := range u.ops {
		if answers == nil || errors.Is(answers[i], guard.ErrHeld) {
			op.delay.Store(&delay{blocker, time.Now().Add(minReservation + 6*time.Duration(u.store.trip.Load()))})
		}
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
