package casstore

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/optional"
)

const (
	estimateFor    = time.Minute            // Ordinary clocks drift apart by a few milliseconds in that time.
	slowestReading = 100 * time.Millisecond // An estimate can be behind by as long as its reading took.
)

// clock remembers a recent answer of [Backend.Now].
type clock struct{ last atomic.Pointer[reading] }

type reading struct{ server, answered time.Time }

// estimate returns false without a recent reading, or if this machine was suspended or its clock set since.
func (c *clock) estimate() (time.Time, bool) {
	r, now := c.last.Load(), time.Now()
	if r == nil {
		return time.Time{}, false
	}
	age, wallAge := now.Sub(r.answered), now.Round(0).Sub(r.answered)
	return r.server.Add(age), age < estimateFor && (wallAge-age).Abs() < slowestReading
}

// now asks the server.
func (t *table) now(ctx context.Context) (time.Time, error) {
	sent := time.Now()
	now, err := t.backend.Now(ctx)
	switch {
	case err != nil:
		return now, err
	case now.IsZero():
		return now, broken("Now has returned no time")
	}
	now = now.Round(0).UTC()
	if r := (&reading{now, time.Now()}); r.answered.Sub(sent) <= slowestReading {
		t.clock.last.Store(r)
	} else {
		t.clock.last.Store(nil)
	}
	return now, nil
}

// timeOf returns the server's time for an item that has just been read.
func (t *table) timeOf(ctx context.Context, item Item) (now time.Time, err error) {
	if now = item.Now; now.IsZero() {
		now, err = t.now(ctx)
	}
	return notBefore(now, item.Written), err
}

// roughTimeOf is timeOf without a request, if there is a recent reading.
func (t *table) roughTimeOf(ctx context.Context, item Item) (time.Time, error) {
	if now, recent := t.clock.estimate(); recent && item.Now.IsZero() {
		return notBefore(now, item.Written), nil
	}
	return t.timeOf(ctx, item)
}

// notBefore corrects a time that was read before the item's last write, or estimated too low.
func notBefore(now, written time.Time) time.Time {
	if now.Before(written) {
		now = written
	}
	return now.Round(0).UTC()
}

var _ optional.AgeTolerator = (*Store)(nil)

// AgeTolerance returns by how much the age of a lease can be too high, see [guard.Store]. The time of its grant
// may be an estimate, and may come from another of the server's clocks.
func (s *Store) AgeTolerance() time.Duration { return slowestReading + s.table.skew }
