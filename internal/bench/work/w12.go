package work

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/internal/bench/stats"
	"github.com/holdfast-go/holdfast/internal/bench/wire"
)

// drainWithin is how long the calls of a measurement may go on after its end. Pollers can starve for seconds.
const drainWithin = 30 * time.Second

// W12 is a service across a link. Its calls come from goroutines in a loop, or arrive at random. Free names
// have the contestants of W2, and a contended name has those of W3.
func W12(r *Run, l Load) error { return r.eachLink(l, r.w12) }

func (r *Run) w12(shape Shape, l Load) error {
	fleets, done, err := r.openFleets("w12", shape)
	if err != nil {
		return err
	}
	defer done()
	r.serveInTurn("w12", fleets, shape, l)
	return nil
}

// openFleets gives each contestant of a workload a session for each replica.
func (r *Run) openFleets(workload string, shape Shape) (_ [][]session, done func(), err error) {
	fleets := make([][]session, len(r.of(workload, shape)))
	done = func() {
		for _, s := range slices.Concat(fleets...) {
			s.end()
		}
	}
	for range max(shape.Replicas, 1) {
		open, _, err := r.open(workload, shape)
		if err != nil {
			done()
			return nil, nil, err
		}
		for i, s := range open {
			fleets[i] = append(fleets[i], s)
		}
	}
	return fleets, done, nil
}

func (r *Run) serveInTurn(workload string, fleets [][]session, shape Shape, l Load) {
	for rep := range r.reps(shape, l) {
		for _, fleet := range turn(fleets, rep) {
			if rep == 0 { // This opens the connections that the load needs. A lasting error shows below.
				_, _ = r.serve(fleet, shape, rep, min(shape.dur(l), 200*ms))
			}
			m, err := r.flushIfFailed(r.serve(fleet, shape, rep, shape.dur(l)))
			r.record(workload, shape, fleet[0].Name, rep, m, err)
		}
	}
}

// service is the calls of one measurement.
type service struct {
	shape Shape
	fleet []session
	name  string // It is the contended name, or the start of the free ones.
	calls sync.WaitGroup
	fail  context.CancelCauseFunc

	inside, overlaps atomic.Int64

	mu   sync.Mutex
	took []float64 // These are in ms. A histogram would round away the few percent that the goals are about.
}

// serve measures one contestant. All contestants get the same arrivals in one repetition.
func (r *Run) serve(fleet []session, shape Shape, rep int, dur time.Duration) (Metrics, error) {
	ctx, fail := context.WithCancelCause(context.Background())
	defer fail(nil)
	limit := dur + hangs
	if shape.One {
		limit = dur + drainWithin
	}
	defer time.AfterFunc(limit, func() { fail(fmt.Errorf("a call had not ended after %v", limit)) }).Stop()
	s := &service{shape: shape, fleet: fleet, name: r.newName(), fail: fail}
	meter := startMeter(r.Servers[:1])
	if shape.Arrivals > 0 {
		s.arrive(ctx, arrivals(shape, dur, uint64(rep)))
	} else {
		s.loop(ctx, dur)
	}
	u := meter.stop()
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	n := float64(len(s.took))
	return Metrics{
		"p50 ms": stats.Median(s.took), "p99 ms": stats.Quantile(s.took, .99), "max ms": stats.Quantile(s.took, 1), "pairs/s": n / u.took.Seconds(),
		"commands/pair": u.Sum(fleet[0].Sends) / n, "client CPU µs": stats.Micros(u.cpu) / n, "two holders": float64(s.overlaps.Load()),
	}, nil
}

// arrival is a call that is due some time after the start, whether or not earlier ones have ended.
type arrival struct {
	after   time.Duration
	replica int
}

// arrivals returns a Poisson process that lasts for dur. Its first call is due at once.
func arrivals(shape Shape, dur time.Duration, seed uint64) []arrival {
	random := rand.New(rand.NewPCG(seed, 0))
	meanGap := float64(time.Second) / float64(shape.Arrivals)
	var all []arrival
	for after := time.Duration(0); after < dur; after += time.Duration(random.ExpFloat64() * meanGap) {
		all = append(all, arrival{after, random.IntN(max(shape.Replicas, 1))})
	}
	return all
}

// arrive counts each call's time from when it was due, so a contestant gains nothing by holding up later calls.
func (s *service) arrive(ctx context.Context, all []arrival) {
	defer wire.PinThread()()
	start := time.Now()
	for i, a := range all {
		due := start.Add(a.after)
		wire.SleepUntil(due)
		s.calls.Go(func() { s.call(ctx, s.fleet[a.replica], s.nameOf(i), due) })
	}
	s.calls.Wait()
}

// loop has each goroutine call again as soon as its call has ended.
func (s *service) loop(ctx context.Context, dur time.Duration) {
	start := time.Now()
	for i := range s.shape.Goroutines {
		s.calls.Go(func() {
			replica, name := s.fleet[i%len(s.fleet)], s.nameOf(i)
			for more := true; more; more = time.Since(start) < dur && ctx.Err() == nil {
				s.call(ctx, replica, name, time.Now())
			}
		})
	}
	s.calls.Wait()
}

func (s *service) nameOf(caller int) string {
	if s.shape.One {
		return s.name
	}
	return fmt.Sprintf("%s-%d", s.name, caller)
}

// call records the time of an acquire and its release, without the work between them.
func (s *service) call(ctx context.Context, replica session, name string, due time.Time) {
	lease, err := replica.Acquire(ctx, name)
	if err != nil {
		s.fail(err)
		return
	}
	worked := s.work()
	if err := lease.Release(ctx); err != nil {
		s.fail(err)
		return
	}
	took := time.Since(due) - worked
	s.mu.Lock()
	defer s.mu.Unlock()
	s.took = append(s.took, stats.Micros(took)/1e3)
}

func (s *service) work() time.Duration {
	began := time.Now()
	if holders := s.inside.Add(1); s.shape.One && holders > 1 {
		s.overlaps.Add(1)
	}
	time.Sleep(s.shape.Hold)
	s.inside.Add(-1)
	return time.Since(began)
}
