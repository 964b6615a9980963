package guard

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// history is a job's record together with the store's clock.
type history struct {
	runs.Record
	supported bool
	denied    bool      // The store has not said that it lacks records, but has refused to show this one.
	loaded    time.Time // by this process's clock
	clock     time.Time // the same moment by the store's

	lag time.Duration // The store may have read its clock this long before loaded.
}

// noHistory is the history of a job that runs without a record.
func noHistory() history {
	now := time.Now()
	return history{loaded: now, clock: now}
}

func (h history) storeTime(t time.Time) time.Time { return h.clock.Add(t.Sub(h.loaded)).UTC() }

// latestStoreTime returns the latest time that the store's clock can have shown at the local time t.
// storeTime returns the earliest.
func (h history) latestStoreTime(t time.Time) time.Time { return h.storeTime(t).Add(h.lag) }

// coolDownRounding is how early a cool-down may expire. The Guard, a Redlock and the server each
// round it to milliseconds.
const coolDownRounding = 5 * time.Millisecond

// endedEarly reports whether somebody has ended the cool-down of run, given that h was loaded under
// a later lease. It uses the store's clock at that read, which came after the grant. The time of
// the request would prove nothing, since the cool-down may have expired while it was on its way.
func (h history) endedEarly(run runs.Run) bool {
	return h.clock.Before(run.Began.Add(run.CoolDown - coolDownRounding))
}

// unsupported reports whether a store will not take a record, for want of a migration or a right.
func unsupported(err error) bool { return permanent(err) && !errors.Is(err, ErrLost) }

// retryOnce repeats a refused request once. A missing right is refused again, unlike a request that has
// met a change of the password, although both errors are permanent.
func retryOnce(request func() error) error {
	if err := request(); !unsupported(err) || errors.Is(err, ErrUnsupported) {
		return err
	}
	return request()
}

func loadHistory(ctx context.Context, n Name) (history, error) {
	var saved Saved
	asked := time.Now()
	err := retryOnce(func() (err error) {
		saved, err = load(ctx, n)
		return err
	})
	if err != nil && (ctx.Err() != nil || !unsupported(err)) {
		return history{}, err
	}
	record, ok := runs.Parse(saved.Value)
	if !ok {
		return history{}, invalid("%s: the name has a saved value that is no record of runs", advice.Setting("OncePer", strconv.Quote(n.name)))
	}
	if record.Job != nil {
		return history{}, invalid("%s: %v", advice.Setting("OncePer", strconv.Quote(n.name)), advice.NameOfJob.WithName(n.name))
	}
	now := time.Now()
	h := history{
		Record: record, supported: err == nil, denied: err != nil && !errors.Is(err, ErrUnsupported),
		loaded: now, clock: now,
	}
	if !saved.Time.IsZero() {
		h.clock, h.lag = saved.Time, now.Sub(asked)
	}
	return h, nil
}
