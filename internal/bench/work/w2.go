package work

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/bench/stats"
)

// W2 is many goroutines, each with a lock of its own.
func W2(r *Run, l Load) error {
	return r.eachSession("w2", l, func(s session, shape Shape, _ int) (Metrics, error) {
		return r.flushIfFailed(r.w2(s, shape, shape.dur(l)))
	})
}

// lanes are the goroutines of a W2 measurement.
type lanes struct {
	session
	stop atomic.Bool
	gate chan struct{}
	warm sync.WaitGroup
	done sync.WaitGroup
	took []stats.Hist // by goroutine
	errs []error
}

func (r *Run) w2(s session, shape Shape, dur time.Duration) (Metrics, error) {
	l := &lanes{session: s, gate: make(chan struct{}), took: make([]stats.Hist, shape.Goroutines), errs: make([]error, shape.Goroutines)}
	ctx, cancel := s.context(dur + hangs)
	defer cancel()
	for i := range shape.Goroutines {
		name := r.newName()
		l.warm.Add(1)
		l.done.Go(func() { l.errs[i] = l.run(ctx, name, &l.took[i]) })
	}
	l.warm.Wait()
	m := startMeter(r.Servers[:1])
	close(l.gate)
	time.Sleep(dur)
	l.stop.Store(true)
	l.done.Wait()
	u := m.stop()
	if err := cmp.Or(l.errs...); err != nil { // the others tell the same
		return nil, err
	}
	var took stats.Hist
	for i := range l.took {
		took.Merge(&l.took[i])
	}
	n := took.N()
	return Metrics{
		"pairs/s": n / u.took.Seconds(), "p50 µs": took.Quantile(.5), "p99 µs": took.Quantile(.99), "max µs": took.Max(),
		"commands/pair": u.Sum(s.Sends) / n, "allocs/pair": u.mallocs / n,
		"server CPU µs": stats.Micros(u.CPU) / n, "client CPU µs": stats.Micros(u.cpu) / n,
	}, nil
}

func (l *lanes) run(ctx context.Context, name string, took *stats.Hist) error {
	for range 5 {
		if err := l.pair(ctx, name); err != nil {
			l.warm.Done()
			return err
		}
	}
	l.warm.Done()
	<-l.gate
	for last := time.Now(); took.N() == 0 || !l.stop.Load(); {
		if err := l.pair(ctx, name); err != nil {
			return err
		}
		now := time.Now()
		took.Add(now.Sub(last))
		last = now
	}
	return nil
}
