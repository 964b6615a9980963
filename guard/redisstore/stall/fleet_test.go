// Package stall_test runs processes in virtual time against a Redis with TLS that stalls. It is a package
// of its own, because no other test may use go-redis meanwhile. This prints the figures of all fleets:
//
//	HOLDFAST_TEST_LONG=1 go test -count=1 -v ./guard/redisstore/stall -run Fleet
package stall_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	logging.Disable()
	m.Run()
}

func TestASmallFleetGetsOverAStall(t *testing.T) {
	f := fleet{processes: 50, rate: 5, stall: time.Second, lasts: 6 * time.Second}
	got, control := f.playBesideControl(t)
	assert.Zero(t, got.lost)
	assert.Zero(t, got.recovery)
	assert.LessOrEqual(t, got.dials, 3*f.processes)
	assert.Less(t, 4*got.dials, control.dials)
	assert.Less(t, 4*got.failed, control.failed)
}

// Each row lasts longer than a lease, so a lock that is still held has been renewed since the stall.
func TestALargeFleetGetsOverAStallAndKeepsItsLocks(t *testing.T) {
	tier.ReleaseOnly(t, "it opens thousands of connections, and takes minutes")
	const s = time.Second
	asForSentinel := redis.Options{ReadTimeout: 2 * s, DialTimeout: 2 * s, MaxConcurrentDials: 1}
	for _, row := range []struct {
		name  string
		fleet fleet

		dialsEach        int // The processes may dial this often on average.
		recovery         time.Duration
		noCallFails      bool
		controlCollapses bool // This shows that the model is harsh enough.
	}{
		{name: "0.3 s", fleet: fleet{processes: 300, rate: 1, stall: 300 * ms}, dialsEach: 2, noCallFails: true},
		{name: "1 s", fleet: fleet{processes: 300, rate: 1, stall: s}, dialsEach: 2, recovery: s},
		{name: "5 s", fleet: fleet{processes: 300, rate: 1, stall: 5 * s}, dialsEach: 5, recovery: 4 * s, controlCollapses: true},
		{name: "1 s, a TTL of 5 s", fleet: fleet{processes: 300, rate: 1, stall: s, ttl: 5 * s}, dialsEach: 4, recovery: 3 * s},
		{name: "5 s, timeouts of 2 s", fleet: fleet{processes: 300, rate: 1, stall: 5 * s, options: asForSentinel}, dialsEach: 8, recovery: 6 * s},
		{name: "3 s without writes", fleet: fleet{processes: 300, rate: 3, stall: 3 * s, onlyScripts: true}, dialsEach: 8, recovery: 4 * s},
	} {
		t.Run(row.name, func(t *testing.T) {
			row.fleet.lasts = 45 * s
			got, control := row.fleet.playBesideControl(t)
			assert.Zero(t, got.lost)
			assert.LessOrEqual(t, got.dials, row.dialsEach*row.fleet.processes)
			assert.LessOrEqual(t, got.recovery, row.recovery)
			if row.noCallFails {
				assert.Zero(t, got.failed)
			}
			if row.controlCollapses {
				assert.Positive(t, control.lost)
			}
		})
	}
}

// fleet is processes that each hold a lock, and call Try for free names at random times.
type fleet struct {
	processes   int
	rate        int           // Each process makes this many calls a second.
	stall       time.Duration // The server does nothing for this long.
	onlyScripts bool          // The stall is a pause of writes, as in a planned failover.
	lasts       time.Duration // The fleet is observed for this long from the start of the stall.
	ttl         time.Duration // It is 30 s by default.
	options     redis.Options

	// wrapped makes the fleet a control. The store cannot see into a wrapped client, so it neither checks nor limits
	// connections, and the fleet dials as any program with go-redis would.
	wrapped bool
}

// outcome counts from the start of the stall.
type outcome struct {
	dials, calls, failed, lost int
	recovery                   time.Duration // The last call that failed began this long after the end of the stall.
}

func (o outcome) String() string {
	return fmt.Sprintf("%d dials, %d locks lost, %d of %d calls failed, none from %.1f s after the stall",
		o.dials, o.lost, o.failed, o.calls, o.recovery.Seconds())
}

func (f fleet) playBesideControl(t *testing.T) (got, control outcome) {
	got = f.play(t)
	f.wrapped = true
	control = f.play(t)
	t.Logf("\nholdfast: %v\ncontrol:  %v", got, control)
	return got, control
}

// run is one play of a fleet.
type run struct {
	fleet

	stallBegins time.Time
	running     sync.WaitGroup

	mu      sync.Mutex
	outcome outcome
}

// startTime is a third of the default TTL. The processes start over this time, so the stall meets leases of every age.
const startTime = 10 * time.Second

func (f fleet) play(t *testing.T) outcome {
	r, ttl := &run{fleet: f}, cmp.Or(f.ttl, 30*time.Second)
	simulate(t, func(t *testing.T, s *server) {
		r.stallBegins = time.Now().Add(startTime + time.Second)
		for process := range f.processes {
			var rdb redis.UniversalClient = s.client(t, f.options)
			if f.wrapped {
				rdb = struct{ redis.UniversalClient }{rdb}
			}
			locks := newGuard(t, rdb, guard.TTL(ttl))
			r.running.Go(func() { r.process(t, process, rdb, locks) })
			time.Sleep(startTime / time.Duration(f.processes))
		}
		time.Sleep(time.Until(r.stallBegins))
		dialsBefore := s.dials.Load()
		if f.onlyScripts {
			s.pauseScripts(f.stall)
		} else {
			s.occupy(f.stall)
		}
		time.Sleep(f.lasts)
		r.count(func(o *outcome) { o.dials = int(s.dials.Load() - dialsBefore) })
		r.running.Wait()
	})
	return r.outcome
}

func (r *run) process(t *testing.T, number int, rdb redis.UniversalClient, locks *guard.Guard) {
	held, err := hold(t.Context(), rdb, locks.Name(fmt.Sprint(number)))
	if !assert.NoError(t, err) {
		return
	}
	defer held.Release()

	random, end := rand.New(rand.NewPCG(1, uint64(number))), r.stallBegins.Add(r.lasts)
	for i := 0; ; i++ {
		gap := time.Duration(random.ExpFloat64() * float64(time.Second) / float64(r.rate))
		if gap > time.Until(end) {
			break
		}
		time.Sleep(gap)
		r.running.Go(func() { r.try(t.Context(), locks.Name(fmt.Sprint(number, "-", i))) })
	}
	time.Sleep(time.Until(end))
	if held.Context().Err() != nil {
		r.count(func(o *outcome) { o.lost++ })
	}
}

func (r *run) try(ctx context.Context, name guard.Name) {
	afterStall := time.Since(r.stallBegins) - r.stall
	ran, err := guard.Try(ctx, name, nothing)
	if time.Now().Before(r.stallBegins) {
		return
	}
	r.count(func(o *outcome) {
		o.calls++
		if !ran || err != nil {
			o.failed++
			o.recovery = max(o.recovery, afterStall)
		}
	})
}

func (r *run) count(change func(*outcome)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.outcome)
}
