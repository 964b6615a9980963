package jobyear_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

// situation is one of those in which the cool-down of guard.OncePer costs a run.
type situation struct {
	*testing.T
	store    guard.Store
	schedule job.Schedule
	resident bool // Replicas call Run, and otherwise their own scheduler calls RunDue.
	replicas sync.WaitGroup

	mu       sync.Mutex
	finished []time.Time
}

// losesNoRun plays a situation with Run and with RunDue. Each due time has to finish exactly once.
func losesNoRun(t *testing.T, schedule job.Schedule, dues []time.Time, play func(*situation)) {
	for name, resident := range map[string]bool{"Run": true, "RunDue": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(dues[0]) - time.Second)
				s := &situation{T: t, store: memstore.New(), schedule: schedule, resident: resident}
				play(s)
				s.replicas.Wait()
				assert.Equal(t, dues, s.finished)
			})
		})
	}
}

func (s *situation) work(ctx context.Context, due time.Time) error {
	if err := sleep(ctx, time.Second); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.finished = append(s.finished, due.UTC())
	return nil
}

// up starts a replica at a time, and shuts it down after d.
func (s *situation) up(at time.Time, d time.Duration) {
	name := newName(s.T, s.store)
	ctx, cancel := context.WithDeadline(s.Context(), at.Add(d))
	s.replicas.Go(func() {
		defer cancel()
		if s.resident {
			time.Sleep(time.Until(at) - time.Second)
			assert.ErrorIs(s, job.Run(ctx, name, s.schedule, s.work), context.DeadlineExceeded)
			return
		}
		time.Sleep(time.Until(at))
		_, err := job.RunDue(ctx, name, s.schedule, s.work)
		assert.ErrorIs(s, err, ctx.Err())
	})
}

var (
	nightly = job.Every(24 * time.Hour)
	nights  = []time.Time{newYear, newYear.AddDate(0, 0, 1), newYear.AddDate(0, 0, 2)}
)

func TestCatchingUpCostsNoRun(t *testing.T) {
	losesNoRun(t, nightly, nights, func(s *situation) {
		s.up(nights[0], time.Minute)
		s.up(nights[1].Add(210*time.Minute), time.Minute)
		s.up(nights[2], time.Minute)
	})
}

func TestARunByHandCostsNoRun(t *testing.T) {
	losesNoRun(t, nightly, nights, func(s *situation) {
		for _, night := range nights {
			s.up(night, time.Minute)
		}
		time.Sleep(6 * time.Hour)
		assert.NoError(s, job.RunNow(s.Context(), newName(s.T, s.store), func(context.Context, time.Time) error { return nil }))
	})
}

func TestADeployAtTheDueTimeCostsNoRun(t *testing.T) {
	losesNoRun(t, nightly, nights, func(s *situation) {
		for _, night := range nights {
			s.up(night, 50*time.Millisecond)
			s.up(night.Add(time.Second+time.Millisecond), time.Minute)
		}
	})
}

func TestLateStartsCostNoRun(t *testing.T) {
	var minutes []time.Time
	for i := range 600 {
		minutes = append(minutes, newYear.Add(time.Duration(i)*time.Minute))
	}
	losesNoRun(t, job.Every(time.Minute), minutes, func(s *situation) {
		random := seeded.New()
		s.up(minutes[0], 5*time.Second)
		for i, due := range minutes {
			for range 1 + i/200 { // There are one, then two, then three replicas.
				s.up(due.Add(random.Duration(30*time.Second)), 5*time.Second)
			}
		}
	})
}

func TestSummerTimeCostsNoRun(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	for _, step := range []int{3, 4, 6, 8} {
		r := rule{cron: fmt.Sprintf("0 */%d * * *", step)}
		for hour := 0; hour < 24; hour += step {
			r.hours = append(r.hours, hour)
		}
		schedule, err := job.Cron(r.cron, berlin)
		require.NoError(t, err)
		dues := r.dueTimes(berlin, newYear.AddDate(0, 2, 29), newYear.AddDate(0, 3, 1))
		losesNoRun(t, schedule, dues, func(s *situation) {
			for _, due := range dues {
				s.up(due, time.Minute)
			}
		})
	}
}
