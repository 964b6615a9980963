package work

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/internal/bench/contest"
	"github.com/holdfast-go/holdfast/internal/bench/stats"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// These are the routes of W15.
const (
	LockedRoute     = "a locked route"
	IdempotentRoute = "an idempotent route"
)

// warmUp is how long a site is served before it is measured, so that it has opened its connections to Redis.
const warmUp = 100 * ms

// W15 is whole HTTP requests with sampled spans, each for a new name or with a new idempotency key.
func W15(r *Run, l Load) error {
	return r.eachLink(l, func(shape Shape, l Load) error { return r.w15(r.of("w15", shape), shape, l) })
}

func (r *Run) w15(contestants []contest.Contestant, shape Shape, l Load) error {
	var sites []*site
	trips := map[*site]float64{}
	for _, c := range contestants {
		s, err := openSite(c, r.env(shape), shape.Route)
		if err != nil {
			return err
		}
		defer s.close()
		sites = append(sites, s)
		if shape.RTT > 0 {
			if n, err := r.roundTrips(c, shape); err != nil { // One request that hangs must not discard the whole run.
				r.record("w15", shape, c.Name, cmp.Or(shape.Reps, l.Reps), nil, fmt.Errorf("counting round trips: %w", err))
			} else {
				trips[s] = n
			}
		}
		_, _ = s.load(shape.Goroutines, min(shape.dur(l), warmUp)) // A lasting error shows below.
	}
	for rep := range r.reps(shape, l) {
		for _, s := range turn(sites, rep) {
			m, err := r.flushIfFailed(r.requests(s, shape.Goroutines, shape.dur(l)))
			if n, counted := trips[s]; counted && err == nil {
				m["round trips"] = n
			}
			r.record("w15", shape, s.Name, rep, m, err)
		}
	}
	return nil
}

// requests measures one site. CPU time and allocations include the HTTP client and server.
func (r *Run) requests(s *site, callers int, dur time.Duration) (Metrics, error) {
	meter := startMeter(r.Servers[:1])
	took, err := s.load(callers, dur)
	u := meter.stop()
	if err != nil {
		return nil, err
	}
	n := float64(len(took))
	return Metrics{
		"p50 ms": stats.Median(took), "p99 ms": stats.Quantile(took, .99), "requests/s": n / u.took.Seconds(),
		"client CPU µs": stats.Micros(u.cpu) / n, "server CPU µs": stats.Micros(u.CPU) / n,
		"allocs/request": u.mallocs / n, "B/request": u.bytes / n,
	}, nil
}

// load has each caller send requests for dur, and at least one. It returns their times in ms.
func (s *site) load(callers int, dur time.Duration) ([]float64, error) {
	took, errs := make([][]float64, callers), make([]error, callers)
	until := time.Now().Add(dur)
	var all sync.WaitGroup
	for i := range callers {
		all.Go(func() { took[i], errs[i] = s.callUntil(until) })
	}
	all.Wait()
	return slices.Concat(took...), cmp.Or(errs...)
}

func (s *site) callUntil(until time.Time) ([]float64, error) {
	c, err := s.connect(until.Add(hangs))
	if err != nil {
		return nil, err
	}
	defer c.close()
	var took []float64
	for len(took) == 0 || time.Now().Before(until) {
		sent := time.Now()
		if err := c.pay(); err != nil {
			return nil, err
		}
		took = append(took, stats.Micros(time.Since(sent))/1e3)
	}
	return took, nil
}

// roundTrips counts on the wire how often one request writes to Redis. The median leaves out the logins.
func (r *Run) roundTrips(c contest.Contestant, shape Shape) (float64, error) {
	const requests = 21
	env := r.env(shape)
	counter, err := link.Open(env.Addrs[0])
	if err != nil {
		return 0, err
	}
	defer counter.Close()
	env.Addrs[0] = counter.Addr()
	s, err := openSite(c, env, shape.Route)
	if err != nil {
		return 0, err
	}
	defer s.close()
	var trips []float64
	for range requests {
		before, _, _ := counter.Counts()
		if _, err := s.load(1, 0); err != nil {
			return 0, err
		}
		after, _, _ := counter.Counts()
		trips = append(trips, float64(after-before))
	}
	return stats.Median(trips), nil
}
