package guard

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheFactsOfALeaseDecideItsAction(t *testing.T) {
	heir := leaseFacts{reusable: true, waiting: true, suitsNext: true}
	kept := leaseFacts{reusable: true, mayKeep: true, kept: true, hot: true}
	async := leaseFacts{async: true}
	for name, row := range map[string]struct {
		from       leaseFacts
		change     func(*leaseFacts)
		want       leaseAction
		background bool
	}{
		"nobody waits":           {want: actionRelease},
		"an heir":                {from: heir, want: actionHandOff},
		"an heir, after a panic": {heir, func(e *leaseFacts) { e.panicked = true }, actionHandOff, false},
		"an heir, lost":          {heir, func(e *leaseFacts) { e.lost = true }, actionUndo, true},
		"an heir, private":       {heir, func(e *leaseFacts) { e.private = true }, actionRelease, false},
		"an heir, shared":        {heir, func(e *leaseFacts) { e.shared = true }, actionRelease, false},
		"an heir, renewed":       {heir, func(e *leaseFacts) { e.renewed = true }, actionRelease, false},
		"an heir, closing":       {heir, func(e *leaseFacts) { e.closing = true }, actionRelease, false},
		"an heir, too old":       {heir, func(e *leaseFacts) { e.reusable = false }, actionRelease, false},
		"other options":          {heir, func(e *leaseFacts) { e.suitsNext = false }, actionRelease, false},
		"kept":                   {from: kept, want: actionKeepIdle},
		"kept, too old":          {kept, func(e *leaseFacts) { e.reusable = false }, actionRenewToKeep, false},
		"kept, wanted":           {kept, func(e *leaseFacts) { e.reusable, e.hot = false, false }, actionRelease, false},
		"kept, a call waits":     {kept, func(e *leaseFacts) { e.waiting = true }, actionRenewToKeep, false},
		"kept, after a panic":    {kept, func(e *leaseFacts) { e.panicked = true }, actionRelease, false},
		"kept, private":          {kept, func(e *leaseFacts) { e.private = true }, actionRelease, false},
		"without Keep":           {kept, func(e *leaseFacts) { e.mayKeep = false }, actionRelease, false},
		"about to be kept":       {kept, func(e *leaseFacts) { e.kept, e.async = false, true }, actionRenewToKeep, true},
		"async":                  {from: async, want: actionRelease, background: true},
		"async, after a panic":   {async, func(e *leaseFacts) { e.panicked = true }, actionRelease, false},
		"async, private":         {async, func(e *leaseFacts) { e.private = true }, actionRelease, false},
		"async, shared":          {async, func(e *leaseFacts) { e.shared = true }, actionRelease, false},
	} {
		if row.change != nil {
			row.change(&row.from)
		}
		got, background := row.from.action()
		assert.Equal(t, row.want, got, name)
		assert.Equal(t, row.background, background, name)
	}
}
