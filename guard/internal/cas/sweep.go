package cas

import (
	"errors"
	"sync/atomic"
	"time"
)

// SweepSize is how many rows one sweep may delete: four for each row that was created.
const SweepSize = 4 * sweepEvery

const (
	sweepEvery   = 16
	sweepsAtOnce = 4
	fullPause    = 10 * time.Second // between sweeps for room, since waiters ask several times a second
)

// ErrFull is matched by the error of a [Backend.Write] that has no room to create a row. It starts a sweep.
var ErrFull = errors.New("no room for a new name")

// sweeper removes idle rows as new ones are created, so that no job has to run.
type sweeper struct {
	created atomic.Int64
	full    atomic.Pointer[time.Time] // when ErrFull last started a sweep
	running chan struct{}             // It has one element for each sweep.
}

// sweepDue follows an attempt to create a row. The first creation calls for a sweep, since a short-lived process
// makes no other. So does a lack of room.
func (s *Store) sweepDue(created bool, err error) bool {
	last := s.sweeper.full.Load()
	full := errors.Is(err, ErrFull) && (last == nil || time.Since(*last) >= fullPause) && s.sweeper.full.CompareAndSwap(last, new(time.Now()))
	return full || created && s.sweeper.created.Add(1)%sweepEvery == 1
}

// reserveSweep reports whether there is room for another sweep. If so, Close waits for it, and startSweep must follow.
func (s *Store) reserveSweep() bool {
	select {
	case s.sweeper.running <- struct{}{}:
		return true
	default:
		return false
	}
}

// startSweep runs a reserved sweep. It does not wait, because a server may count freed room only later.
func (s *Store) startSweep() {
	go func() {
		defer func() { <-s.sweeper.running }()
		_ = s.request(s.life, s.backend.Sweep) // Diagnose reports a sweep that cannot work.
	}()
}

// awaitSweeps also keeps new sweeps from starting.
func (s *Store) awaitSweeps() {
	limit := time.After(time.Second)
	for range sweepsAtOnce {
		select {
		case s.sweeper.running <- struct{}{}:
		case <-s.life.Done():
		case <-limit:
			return
		}
	}
}
