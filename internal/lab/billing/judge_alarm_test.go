package billing_test

import (
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/guard/job"
)

// This file has the judge's opposite direction: work must not be repeated or fail without a reason.

// incident is an event, with the time in which it may have an effect.
type incident struct {
	period
	orderly bool // It is a deploy, which may stop a long run but must let requests finish.
}

// serverError is a 5xx, or its like in gRPC. It may be a replay, so its period begins with the first request.
type serverError struct {
	period
	request entry
	status  string
}

func (p period) overlaps(other period) bool {
	return !p.from.After(other.until) && !other.from.After(p.until)
}

// judgeFalseAlarms demands an event for each 5xx, and for each attempt that was interrupted or repeated.
func (ev *evidence) judgeFalseAlarms(f *findings) {
	for _, e := range ev.serverErrors {
		if !slices.ContainsFunc(ev.incidents, func(i incident) bool { return !i.orderly && i.overlaps(e.period) }) {
			f.add("no event explains the answer %s to %+v at %s", e.status, e.request, clock(e.until))
		}
	}
	for _, a := range ev.history {
		repeated := a.Number > 0 && slices.ContainsFunc(ev.history, func(b job.Attempt) bool { return b.Due.Equal(a.Due) && b.Number > a.Number })
		if a.State != job.Dead && !repeated {
			continue
		}
		if !slices.ContainsFunc(ev.incidents, func(i incident) bool { return i.overlaps(period{a.Began, a.Ended}) }) {
			f.add("no event explains the repeat of %s after attempt %d: %s %s", dueRef(a.Due), a.Number, a.State, a.Error)
		}
	}
}

// noteIncident records an event that has just ended. A lease that it has cost may last for another TTL.
func (p *play) noteIncident(began time.Time, orderly bool) {
	p.note(func(ev *evidence) {
		ev.incidents = append(ev.incidents, incident{period{began, time.Now().Add(p.ttl)}, orderly})
	})
}
