package failover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

// work returns a new id. It takes half a step, so that many faults fall between a grant and the
// write of its result.
func (w *workload) work(ctx context.Context) int64 {
	sleep(ctx, step/2)
	return w.ids.Add(1)
}

func (w *workload) once(ctx context.Context, n guard.Name) (bool, error) {
	return guard.OncePer(ctx, n, time.Hour, func(ctx context.Context) error {
		w.history.saw(fact{DoubledOncePer, n.String()}, w.work(ctx))
		return nil
	})
}

// onceAgain audits a name of OncePer. If the outage kept a run from being recorded, OncePer asks for
// 30 s before it returns ErrHeld. A name that is still taken proves sooner that it cannot run again.
func (w *workload) onceAgain(ctx context.Context, n guard.Name) (bool, error) {
	limited, cancel := context.WithTimeout(ctx, 2*ttl)
	defer cancel()
	if ran, err := w.once(limited, n); ran || err == nil {
		return ran, nil
	}
	if free, err := guard.Try(ctx, n, func(context.Context) error { return nil }); !free {
		return false, err
	}
	return w.once(ctx, n)
}

// daily is due at that time of each day.
type daily struct{ at time.Time }

func (d daily) Next(t time.Time) time.Time {
	const day = 24 * time.Hour
	offset := d.at.Sub(d.at.Truncate(day))
	return t.Add(-offset).Truncate(day).Add(day + offset)
}

func (w *workload) due(ctx context.Context, n guard.Name) (bool, error) {
	return job.RunDue(ctx, n, daily{w.start.Truncate(time.Second)}, func(ctx context.Context, _ time.Time) error {
		w.history.saw(fact{DoubledJob, n.String()}, w.work(ctx))
		return nil
	}, job.AtMostOnce(), job.CatchUp(time.Hour))
}

// dueAgain audits a name of RunDue. A run whose outcome the outage kept from being recorded stays dead, which also proves
// that it does not run again.
func (w *workload) dueAgain(ctx context.Context, n guard.Name) (bool, error) {
	ran, err := w.due(ctx, n)
	if errors.Is(err, job.ErrNotSucceeded) {
		return ran, nil
	}
	return ran, err
}

func (w *workload) schedule(ctx context.Context, n guard.Name) {
	err := job.Run(ctx, n, job.Every(2*step), func(ctx context.Context, due time.Time) error {
		w.history.saw(fact{DoubledJob, fmt.Sprint(n, " due at ", due.UnixMilli())}, w.work(ctx))
		w.progress.Store("schedule", due)
		return nil
	}, job.AtMostOnce())
	if ctx.Err() == nil {
		w.t.Errorf("job.Run ended: %v", err)
	}
}

func (w *workload) remember(ctx context.Context, n guard.Name) (bool, error) {
	id, err := guard.Remember(ctx, n, time.Hour, func(ctx context.Context) (int64, error) { return w.work(ctx), nil })
	if err == nil {
		w.history.saw(fact{DoubledRemember, n.String()}, id)
	}
	return err == nil, err
}

func (w *workload) save(ctx context.Context, n guard.Name) (saved bool, err error) {
	err = guard.Do(ctx, n, func(ctx context.Context) error {
		id := w.work(ctx)
		if err := guard.Save(ctx, n, time.Hour, id); err != nil {
			return err
		}
		saved = true
		w.history.saw(fact{LostValue, n.String()}, id)
		return nil
	})
	return saved, err
}

func (w *workload) load(ctx context.Context, n guard.Name) (bool, error) {
	id, _, err := guard.Load[int64](ctx, n) // A missing value is 0, which is no id.
	if err == nil {
		w.history.saw(fact{LostValue, n.String()}, id)
	}
	return false, err
}
