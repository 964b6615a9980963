package work

import (
	"context"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-go/holdfast/internal/bench/contest"
)

func TestArrivalsAreASeededPoissonProcess(t *testing.T) {
	shape := Shape{Arrivals: 1000, Replicas: 4}
	all := arrivals(shape, 100*time.Second, 1)
	var longGaps, onLastReplica float64
	for i, a := range all[1:] {
		if a.after-all[i].after > 2*ms {
			longGaps++
		}
		if a.replica == 3 {
			onLastReplica++
		}
	}
	for what, count := range map[string]struct{ got, want float64 }{
		"arrivals":                  {float64(len(all)), 100_000},
		"gaps above twice the mean": {longGaps, 100_000 * math.Exp(-2)},
		"arrivals on one replica":   {onLastReplica, 25_000},
	} {
		if math.Abs(count.got/count.want-1) > 0.03 {
			t.Errorf("%s: got %v, want about %.0f", what, count.got, count.want)
		}
	}
	if !slices.Equal(all, arrivals(shape, 100*time.Second, 1)) {
		t.Error("one seed gives different arrivals")
	}
}

// noLock takes a millisecond for each request, and excludes nobody.
type noLock struct{ contest.Session }

func (l noLock) Acquire(context.Context, string) (contest.Lease, error) {
	time.Sleep(ms)
	return l, nil
}

func (noLock) Release(context.Context) error {
	time.Sleep(ms)
	return nil
}

func TestAServiceTimesTheLockAloneAndNoticesTwoHolders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &service{shape: Shape{Goroutines: 2, One: true, Hold: 5 * ms}, fleet: []session{{Session: noLock{}}}}
		s.loop(t.Context(), ms)
		if want := []float64{2, 2}; !slices.Equal(s.took, want) {
			t.Errorf("times = %v, want %v", s.took, want)
		}
		if got := s.overlaps.Load(); got != 1 {
			t.Errorf("overlaps = %d, want 1", got)
		}
	})
}
