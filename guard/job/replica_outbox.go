package job

import (
	"slices"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// outbox keeps what a failed save leaves behind: a record that is still to be saved, and events that are still to be
// reported. The zero value is empty.
type outbox struct {
	unsaved     *unsavedRecord
	unconfirmed []runs.Run // The save of these events has failed, but the store may have them.
}

// unsavedRecord has the outcome of an attempt, or takes back its start.
type unsavedRecord struct {
	record record
	token  fence.Token // It identifies the attempt.
}

func (o *outbox) keepRecord(rec record, attempt fence.Token) {
	o.unsaved = &unsavedRecord{record: rec, token: attempt}
}

func (o *outbox) dropRecord() { o.unsaved = nil }

func (o *outbox) keepEvents(events []runs.Run) { o.unconfirmed = events }

func (o *outbox) dropEvents() { o.unconfirmed = nil }

// completes reports whether the unsaved record is still right, because stored has its attempt without an outcome.
func (o *outbox) completes(stored record) bool {
	return o.unsaved != nil && stored.running() && stored.Last().Token == o.unsaved.token
}

// contents returns the unsaved record, which has to exist, and the events to report once it is saved.
func (o *outbox) contents() (record, []runs.Run) { return o.unsaved.record, o.unconfirmed }

// drain empties the outbox, and returns the events that no record has confirmed.
func (o *outbox) drain() []runs.Run {
	events := o.unconfirmed
	o.unsaved, o.unconfirmed = nil, nil
	return events
}

// takeConfirmed removes and returns the events that stored turns out to have. No other replica reports them, since
// to the others they are old.
func (o *outbox) takeConfirmed(stored record) (confirmed []runs.Run) {
	var rest []runs.Run
	for _, event := range o.unconfirmed {
		if stored.confirms(event) {
			confirmed = append(confirmed, event)
		} else {
			rest = append(rest, event)
		}
	}
	o.unconfirmed = rest
	return confirmed
}

// confirms reports whether r has an event, which it recognizes by the time at which the replica made the entry. An
// alert also counts if the history no longer reaches back to it, since reporting it twice is better than never.
func (r record) confirms(event runs.Run) bool {
	if event.State != runs.Succeeded && !event.Due.After(r.Job.Horizon) {
		return true
	}
	return slices.ContainsFunc(r.Runs, func(entry runs.Run) bool {
		switch {
		case !entry.Due.Equal(event.Due), !entry.Ended.Equal(event.Ended):
			return false
		case entry.Error != event.Error && entry.Error == abandoned(entry).Error:
			return false // A standby has taken over at the very same time.
		case event.State == givenUp:
			return r.gaveUp(entry)
		default:
			return entry.State == event.State
		}
	})
}
