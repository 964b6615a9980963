package runs

import (
	"cmp"
	"time"

	"github.com/holdfast-go/holdfast/fence"
)

// Latest returns the newest run in a saved value, with the state to show, or nil if there is none.
// clock is the store's time at which the value was read, or zero if the store has no clock.
func Latest(value string, clock time.Time) *Run {
	record, _ := Parse(value)
	run := record.Outcome()
	if run.State == "" {
		return nil
	}
	run.State = run.StateAt(cmp.Or(clock, time.Now()))
	return &run
}

// Precedes reports whether the lease with that token is newer than the run. The run's outcome then
// says nothing about that lease, whose holder may be of a release that records no runs.
func (r Run) Precedes(lease fence.Token) bool { return r.Token < lease }
