package work

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/bench/contest"
	"github.com/holdfast-go/holdfast/internal/bench/stats"
)

// W14 is one name that gets more calls than it can serve, each with a deadline. The contestants mostly sleep, so
// all of them and all shapes run at the same time, each on a name of its own.
func W14(r *Run, l Load) error {
	var contenders []*contender
	for _, shape := range l.Shapes {
		fleets, done, err := r.openFleets("w14", shape)
		if err != nil {
			return err
		}
		defer done()
		for _, fleet := range fleets {
			contenders = append(contenders, &contender{shape: shape, fleet: fleet})
		}
	}
	for rep := range r.reps(Shape{}, l) {
		metrics, errs := make([]Metrics, len(contenders)), make([]error, len(contenders))
		var all sync.WaitGroup
		for i, c := range contenders {
			name := r.newName()
			all.Go(func() { metrics[i], errs[i] = c.measure(name, rep, c.shape.dur(l)) })
		}
		all.Wait()
		for i, c := range contenders {
			r.record("w14", c.shape, c.fleet[0].Name, rep, metrics[i], errs[i])
		}
	}
	return nil
}

// contender is one contestant under one load.
type contender struct {
	shape Shape
	fleet []session
}

// measure gives all contestants the same arrivals in one repetition. Work that finishes after dur does not count.
func (c *contender) measure(name string, rep int, dur time.Duration) (Metrics, error) {
	start := time.Now()
	t := &tally{shape: c.shape, until: start.Add(dur)}
	var calls sync.WaitGroup
	for _, a := range arrivals(c.shape, dur, uint64(rep)) {
		due := start.Add(a.after)
		time.Sleep(time.Until(due))
		calls.Go(func() { t.call(c.fleet[a.replica], name, due) })
	}
	if !within(&calls, c.shape.Deadline+drainWithin) {
		return nil, fmt.Errorf("a call had not ended %v after its deadline", drainWithin)
	}
	rate := float64(len(t.finished)) / dur.Seconds()
	return Metrics{
		"finished/s": rate, "useful %": 100 * rate * c.shape.Hold.Seconds(), "cancelled": float64(t.cancelled.Load()),
		"p50 ms": stats.Median(t.finished), "two holders": float64(t.overlaps.Load()), "errors": float64(t.errors.Load()),
	}, nil
}

// tally counts what becomes of the calls of one measurement.
type tally struct {
	shape Shape
	until time.Time

	begun, cancelled, overlaps atomic.Int64
	errors                     atomic.Int64 // These calls failed although their work had finished.

	mu       sync.Mutex
	finished []float64 // These are the times from the arrival to the end of the work, in ms.
}

func (t *tally) call(replica session, name string, due time.Time) {
	ctx, cancel := context.WithDeadline(context.Background(), due.Add(t.shape.Deadline))
	defer cancel()
	finished := false
	err := contest.Do(ctx, replica.Session, name, func(ctx context.Context) error {
		err := t.work(ctx, due)
		finished = err == nil
		return err
	})
	if finished && err != nil {
		t.errors.Add(1)
	}
}

// work looks for a second holder only if it finishes, since a library may release the lock as soon as ctx ends.
func (t *tally) work(ctx context.Context, due time.Time) error {
	nth := t.begun.Add(1)
	select {
	case <-time.After(t.shape.Hold):
	case <-ctx.Done():
	}
	overlapped, now := t.begun.Load() != nth, time.Now()
	if now.Sub(due) >= t.shape.Deadline || ctx.Err() != nil {
		t.cancelled.Add(1)
		return context.DeadlineExceeded
	}
	if overlapped {
		t.overlaps.Add(1)
	}
	if now.Before(t.until) {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.finished = append(t.finished, stats.Micros(now.Sub(due))/1e3)
	}
	return nil
}
