package kubestore

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
)

const (
	serverSkew = 2 * time.Second // allowed between the clocks of API servers
	// clientSkew replaces it if somebody has cleared the managedFields, which hold the server's time.
	clientSkew = time.Minute

	recheckAfter = time.Minute // for the server's clock, while the Date and the local clock disagree
)

// reading is when a request was sent and answered by the local clock. At the answer the server's
// clock was between date and date + spread. Without a Date header, date is the local time.
type reading struct {
	sent, answered, date time.Time
	spread               time.Duration
}

func newReading(sent time.Time, h http.Header) reading {
	now := time.Now()
	date, err := http.ParseTime(h.Get("Date"))
	if err != nil {
		date = now.Round(0)
	}
	return reading{sent, now, date, time.Second + now.Sub(sent)}
}

// wall is the local time of day, corrected as far as the server's proves it wrong. It serves for
// tokens, ages and saved values.
func (r reading) wall() time.Time {
	return r.date.Add(min(max(r.answered.Sub(r.date), 0), r.spread)).UTC().Truncate(time.Microsecond)
}

// AgeTolerance returns by how much the age of a lease can be too high, see [guard.Store]. The holder and the reader
// each use their own time of day, which an API server confirms only to the second.
func (s *Store) AgeTolerance() time.Duration {
	return s.locks.AgeTolerance() + time.Second + serverSkew
}

// earliest is ahead of the true time only if both clocks are.
func (r reading) earliest() time.Time { return r.date.Add(min(r.answered.Sub(r.date), 0)) }

// serverClock reads the API server's own clock from the dry run of a write to l. The date is zero
// if the account may only read, if the quota is full, or if the server notes no times.
func (k *leases) serverClock(ctx context.Context, l *lease) (reading, error) {
	body, err := l.edit(time.Now().UTC(), func(_, _ object) {})
	if err != nil {
		return reading{}, err
	}
	var trial lease
	at, err := k.do(ctx, writeMethod(l.Metadata.ResourceVersion), k.path("/"+l.Metadata.Name+"?dryRun=All"), body, &trial)
	if statusOf(err).code == http.StatusForbidden && errors.Is(err, guard.ErrUnsupported) || errors.Is(err, casstore.ErrFull) {
		err = nil
	}
	at.date = trial.renewed()
	return at, err
}

// verify asks the API server itself if the Date and the local clock disagree, since a proxy may have
// set the Date. A wrong time would erase saved values and start jobs early.
func (k *leases) verify(ctx context.Context, l *lease, at reading) (reading, error) {
	if at.wall().Sub(at.answered).Abs() <= serverSkew {
		return at, nil
	}
	clock := k.clock.Load()
	if clock == nil || time.Since(clock.answered) > recheckAfter {
		fresh, err := k.serverClock(ctx, l)
		if err != nil || fresh.date.IsZero() {
			return at, err
		}
		clock = &fresh
		k.clock.Store(clock)
	}
	at.date, at.spread = clock.date.Add(at.answered.Sub(clock.answered)), clock.spread
	return at, nil
}

// age is the least time since l's last write. The Date only shows whether a dry run is worthwhile.
func (k *leases) age(ctx context.Context, l *lease, record casstore.Summary, at reading) (time.Duration, error) {
	s := k.seen.note(l, at.answered, false)
	observed := max(at.sent.Sub(s.before), 0)
	unconfirmed := max(observed, l.minAge(record, at.earliest()))
	switch {
	case s.settled, l.minAge(record, at.wall()) <= observed:
		return observed, nil
	case l.renewed().IsZero():
		return unconfirmed, nil
	}
	clock, err := k.serverClock(ctx, l)
	if err != nil || clock.date.IsZero() {
		return unconfirmed, err
	}
	s = k.seen.note(l, clock.answered.Add(-l.minAge(record, clock.date)), true)
	return clock.answered.Sub(s.before), nil
}

// refine lets the local clock supply the fractions of a second that the server's lacks, for a
// cool-down only. Otherwise each run of a frequent job starts later than the last, until one is skipped.
func refine(record casstore.Summary, at reading, age time.Duration) time.Duration {
	if !record.CoolDown || at.wall().Sub(at.answered).Abs() > time.Millisecond { // The local clock is wrong.
		return age
	}
	limit := min(2*time.Second, record.Until.Sub(record.Since)/2)
	return max(age, min(at.wall().Sub(record.Updated), age+limit))
}
