package casstore

import (
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// Summary is what [Item.Data] said when it was written. It serves a Backend that has an [Index], or shows
// the holder to other programs. Its times are on the clock that the writer used.
type Summary struct {
	Updated time.Time   // when the writer made the data
	Expires time.Time   // from when the item may be deleted, unless it is written again
	Token   fence.Token // of the latest grant; 0 before the first
	Job     bool        // The item has the record of a job.

	// These describe the lease or cool-down. Until is zero if the name is free.
	Holder       string
	Since, Until time.Time
	CoolDown     bool
}

// Describe returns the summary of data, or an error that matches [guard.ErrUnsupported] if that is damaged
// or comes from a newer release. Nil data describes a free name.
func Describe(data []byte) (Summary, error) {
	r, err := cas.Decode("", data, time.Time{})
	if err != nil {
		return Summary{}, err
	}
	s := Summary{
		Updated: r.Updated, Expires: r.IdleFrom().Add(keepIdle), Token: r.Highest,
		Job: runs.IsJob(string(r.Saved.Value)), CoolDown: r.CoolDown != nil,
	}
	if all := r.Occupants(); len(all) > 0 {
		s.Holder, s.Since, s.Until = all[0].Label, all[0].Since, all[0].Until
	}
	return s, nil
}
