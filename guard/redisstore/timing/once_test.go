package timing_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

// tick calls a job on both replicas, as two crons do whose clocks differ by 3 to 8 ms.
func tick(t *testing.T, random seeded.Rand, replicas []*guard.Guard, job string, period time.Duration, runs *atomic.Int32) {
	late := random.IntN(len(replicas))
	var calls sync.WaitGroup
	for i, g := range replicas {
		calls.Go(func() {
			if i == late {
				time.Sleep(3*time.Millisecond + random.Duration(5*time.Millisecond))
			}
			ran, err := guard.OncePer(t.Context(), g.Name(job), period, func(context.Context) error {
				runs.Add(1)
				return nil
			})
			assert.NoError(t, err, "%s on %d", job, i)
			assert.True(t, !ran || runs.Load() == 1, "%s on %d", job, i)
		})
	}
	calls.Wait()
}

// Forty-five slots: fifteen jobs that are due three times.
func TestAJobOfTwoReplicasRunsOnceASlot(t *testing.T) {
	duringTheLongWait(t)
	random := seeded.New()
	const period = 2 * time.Second
	s := redistest.Start(t)
	replicas := []*guard.Guard{newGuard(t, s.Client(t)), newGuard(t, s.Client(t))}
	start := time.Now()
	var jobs sync.WaitGroup
	for j := range 15 {
		jobs.Go(func() {
			for slot := range 3 {
				due := start.Add(time.Duration(slot)*period + time.Duration(j)*20*time.Millisecond)
				time.Sleep(time.Until(due))
				var runs atomic.Int32
				tick(t, random, replicas, fmt.Sprint("job", j), period, &runs)
				assert.Equal(t, int32(1), runs.Load(), "job %d, slot %d", j, slot)
			}
		})
	}
	jobs.Wait()
}

// Redis is away for three seconds when the jobs are due.
func TestAJobThatIsDueWhileRedisIsAwayRunsOnce(t *testing.T) {
	random := seeded.New()
	for how, away := range map[string]func(*redistest.Server) (back func()){
		"restarted": func(s *redistest.Server) func() { s.Kill(); return s.Restart },
		"frozen":    func(s *redistest.Server) func() { s.Freeze(); return s.Thaw },
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t, "--appendonly", "yes", "--appendfsync", "always")
			replicas := []*guard.Guard{newGuard(t, s.Client(t)), newGuard(t, s.Client(t))}
			for _, g := range replicas {
				require.NoError(t, guard.Do(t.Context(), g.Name("warm"), nothing))
			}
			back := away(s)
			var jobs sync.WaitGroup
			for j := range 45 {
				jobs.Go(func() {
					var runs atomic.Int32
					tick(t, random, replicas, fmt.Sprint("job", j), time.Minute, &runs)
					assert.Equal(t, int32(1), runs.Load(), "job %d", j)
				})
			}
			time.Sleep(3 * time.Second)
			back()
			jobs.Wait()
		})
	}
}
