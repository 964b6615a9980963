package job_test

import (
	"context"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// pacedStore counts its requests, and holds each one up by delay.
type pacedStore struct {
	*memstore.Store
	delay    atomic.Pointer[delay]
	requests atomic.Int64
}

// delay returns when a request for name is served, or its caller has left.
type delay func(ctx context.Context, name string) error

// oneAtATime is a server that needs that long for each request.
func oneAtATime(each time.Duration) delay {
	turn := make(chan struct{}, 1)
	return func(ctx context.Context, _ string) error {
		select {
		case turn <- struct{}{}:
			time.Sleep(each)
			<-turn
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// afterTrip is a server that serves any number of requests at once, after a round trip.
func afterTrip(trip time.Duration) delay {
	return func(ctx context.Context, _ string) error { return takes(trip)(ctx, time.Time{}) }
}

// silent is a server that answers nothing.
func silent(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func paced[T any](ctx context.Context, s *pacedStore, name string, request func() (T, error)) (T, error) {
	s.requests.Add(1)
	if wait := s.delay.Load(); wait != nil {
		if err := (*wait)(ctx, name); err != nil {
			return *new(T), err
		}
	}
	return request()
}

func (s *pacedStore) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	return paced(ctx, s, r.Name, func() (guard.Lease, error) { return s.Store.Acquire(ctx, r) })
}

func (s *pacedStore) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	return paced(ctx, s, l.Name, func() (guard.Lease, error) { return s.Store.Renew(ctx, l) })
}

func (s *pacedStore) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	return paced(ctx, s, l.Name, func() (guard.Saved, error) { return s.Store.Load(ctx, l) })
}

func (s *pacedStore) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	return paced(ctx, s, l.Name, func() (guard.Version, error) { return s.Store.Save(ctx, l, v) })
}

func (s *pacedStore) Release(ctx context.Context, l guard.Lease) error {
	_, err := paced(ctx, s, l.Name, func() (struct{}, error) { return struct{}{}, s.Store.Release(ctx, l) })
	return err
}

func (s *pacedStore) Inspect(ctx context.Context, name string) (holders, queue []guard.State, err error) {
	holders, err = paced(ctx, s, name, func() (holders []guard.State, err error) {
		holders, queue, err = s.Store.Inspect(ctx, name)
		return holders, err
	})
	return holders, queue, err
}

// rush is many jobs with one schedule on one store. They are named by their numbers.
type rush struct {
	store *pacedStore

	mu     sync.Mutex
	begun  int
	latest time.Duration
}

// startRush starts that many jobs on each replica. They are idle when it returns, and the store is quick until then.
func startRush(t *testing.T, replicas, jobs int, s job.Schedule, opts ...job.Option) *rush {
	t.Helper()
	r := &rush{store: &pacedStore{Store: memstore.New()}}
	var running sync.WaitGroup
	for range replicas {
		locks, err := guard.New(r.store, guard.Observe(guard.Log(slog.New(slog.DiscardHandler))))
		require.NoError(t, err)
		t.Cleanup(func() {
			r.store.delay.Store(nil)
			running.Wait()
			assert.NoError(t, locks.Close(context.Background()))
		})
		for i := range jobs {
			name := locks.Name(strconv.Itoa(i))
			running.Go(func() { assert.ErrorIs(t, job.Run(t.Context(), name, s, r.note, opts...), context.Canceled) })
			synctest.Wait()
		}
	}
	time.Sleep(10 * time.Second)
	return r
}

func (r *rush) note(_ context.Context, due time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begun, r.latest = r.begun+1, max(r.latest, time.Since(due))
	return nil
}

// slowDown sets the store's delay, and resets its count of requests.
func (r *rush) slowDown(d delay) {
	r.store.delay.Store(&d)
	r.store.requests.Store(0)
}

// runs returns the number of runs so far, and the longest delay of one.
func (r *rush) runs() (begun int, latest time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.begun, r.latest
}

// requestsPerJob plays one due time on a store that needs that long for each request.
func requestsPerJob(t *testing.T, replicas, jobs int, each time.Duration) (requests float64) {
	t.Helper()
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("59m")
		r := startRush(t, replicas, jobs, hourly)
		r.slowDown(oneAtATime(each))
		f.at("1h4m") // The periodic reads begin a minute later.
		runs, last := r.runs()
		requests = float64(r.store.requests.Load()) / float64(jobs)
		t.Logf("with %v a request: %.1f requests a job, and the last began after %v", each, requests, last)
		assert.Equal(t, jobs, runs)
	})
	return requests
}

// The checks used to queue until their requests timed out and were repeated, which took three to five times as many.
func TestJobsThatAreDueTogetherSendNoMoreRequestsOnASlowStore(t *testing.T) {
	for _, tc := range []struct {
		replicas, jobs int
		each           time.Duration
	}{
		{replicas: 2, jobs: tier.Pick(1000, 10_000), each: time.Millisecond},
		{replicas: 3, jobs: tier.Pick(200, 2000), each: 5 * time.Millisecond},
		{replicas: 10, jobs: tier.Pick(60, 600), each: 2 * time.Millisecond},
	} {
		t.Run(strconv.Itoa(tc.replicas)+" replicas", func(t *testing.T) {
			quick := requestsPerJob(t, tc.replicas, tc.jobs, 20*time.Microsecond)
			assert.Less(t, requestsPerJob(t, tc.replicas, tc.jobs, tc.each), 1.1*quick)
		})
	}
}

func TestAStoreThatKeepsUpGetsAllChecksSoon(t *testing.T) {
	const jobs = 400
	for name, tc := range map[string]struct {
		trip   func(seeded.Rand) time.Duration
		latest time.Duration
	}{
		"at once":           {func(seeded.Rand) time.Duration { return 0 }, 0},
		"after 50 ms":       {func(seeded.Rand) time.Duration { return 50 * time.Millisecond }, 700 * time.Millisecond},
		"after 450 ms":      {func(seeded.Rand) time.Duration { return 450 * time.Millisecond }, 6 * time.Second},
		"after 0 to 400 ms": {func(r seeded.Rand) time.Duration { return r.Duration(400 * time.Millisecond) }, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				f.at("59m")
				r, random := startRush(t, 1, jobs, hourly), seeded.New()
				r.slowDown(func(ctx context.Context, name string) error { return afterTrip(tc.trip(random))(ctx, name) })
				f.at("1h1m")
				runs, last := r.runs()
				assert.Equal(t, jobs, runs)
				assert.LessOrEqual(t, last, tc.latest)
			})
		})
	}
}

// The other store's job is also due when the first has all the permits that it can get, and none expires.
func TestOneStoreDoesNotHoldUpTheJobsOfAnother(t *testing.T) {
	for name, trouble := range map[string]func() delay{ // A channel has to be made inside the bubble.
		"silent":  func() delay { return silent },
		"distant": func() delay { return afterTrip(450 * time.Millisecond) },
		"slow":    func() delay { return oneAtATime(time.Millisecond) },
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				f.at("59m")
				troubled, other := startRush(t, 1, 3000, hourly), startRush(t, 1, 1, job.Every(1200*time.Millisecond))
				troubled.slowDown(trouble())
				f.at("1h10s")
				runs, latest := other.runs()
				assert.Equal(t, 50, runs)
				assert.Zero(t, latest)
			})
		})
	}
}

// After 15 s the checks of the slow store stop waiting for their window, and take all permits of their Guard. On a
// distant store the other jobs need to go past their window too.
func TestASlowStoreCostsTheJobsOfAnotherNoRun(t *testing.T) {
	const jobs, dueTimes = 100, 12
	for _, trip := range []time.Duration{time.Millisecond, 450 * time.Millisecond} {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.at("59m35s")
			slow, other := startRush(t, 1, 3000, job.Every(time.Minute)), startRush(t, 1, jobs, job.Every(5*time.Second))
			f.at("59m59s")
			before, _ := other.runs()
			slow.slowDown(oneAtATime(5 * time.Millisecond))
			other.slowDown(afterTrip(trip))
			f.at("1h59s")
			runs, _ := other.runs()
			assert.Equal(t, dueTimes*jobs, runs-before, "with a round trip of %v", trip)
		})
	}
}

// Only every hundredth job is on a server that answers.
func TestTheSilentServersOfAClusterDelayTheJobsOnAnotherBySeconds(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("59m")
		r := startRush(t, 1, 1000, hourly)
		r.slowDown(func(ctx context.Context, name string) error {
			if number, _ := strconv.Atoi(name); number%100 == 0 {
				return nil
			}
			return silent(ctx, name)
		})
		f.at("1h4s")
		runs, _ := r.runs()
		assert.Equal(t, 10, runs)
	})
}

// On these links the reads look as if they were queueing, although the store serves any number at once.
func TestABadLinkCostsNoRun(t *testing.T) {
	const jobs = 200
	jitters := func(random seeded.Rand, _ time.Duration) time.Duration {
		return 50*time.Millisecond + random.Duration(800*time.Millisecond)
	}
	slowsDown := func(_ seeded.Rand, sinceDue time.Duration) time.Duration {
		if sinceDue < 5*time.Millisecond {
			return 5 * time.Millisecond
		}
		return 450 * time.Millisecond
	}
	for name, tc := range map[string]struct {
		trip     func(random seeded.Rand, sinceDue time.Duration) time.Duration
		schedule job.Schedule
		opts     []job.Option
		dueTimes int
	}{
		"it jitters":               {trip: jitters, schedule: job.Every(10 * time.Second), dueTimes: 6},
		"it slows down in a burst": {trip: slowsDown, schedule: job.Every(10 * time.Second), dueTimes: 6},
		"with CatchUp":             {trip: jitters, schedule: hourly, opts: []job.Option{job.CatchUp(10 * time.Second)}, dueTimes: 1},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				f.at("59m45s")
				r, random, due := startRush(t, 1, jobs, tc.schedule, tc.opts...), seeded.New(), f.start.Add(time.Hour)
				before, _ := r.runs()
				r.slowDown(func(ctx context.Context, name string) error {
					return afterTrip(tc.trip(random, time.Since(due)))(ctx, name)
				})
				f.at("1h59s")
				runs, _ := r.runs()
				assert.Equal(t, tc.dueTimes*jobs, runs-before)
			})
		})
	}
}
