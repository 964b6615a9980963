package work

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-go/holdfast/internal/bench/contest"
)

// queueLock serves its callers in the order of arrival, however little time they have left.
type queueLock struct {
	contest.Session
	held chan struct{}
}

func (l queueLock) Acquire(ctx context.Context, _ string) (contest.Lease, error) {
	select {
	case l.held <- struct{}{}:
		return l, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (l queueLock) Release(ctx context.Context) error {
	<-l.held
	return ctx.Err()
}

func measurePeak(t *testing.T, lock func() contest.Session, deadline time.Duration) (m Metrics) {
	synctest.Test(t, func(t *testing.T) {
		p := &contender{shape: Shape{Arrivals: 100, Hold: 100 * ms, Deadline: deadline}, fleet: []session{{Session: lock()}}}
		var err error
		if m, err = p.measure("hot", 0, 20*time.Second+ms); err != nil {
			t.Fatal(err)
		}
	})
	return m
}

func TestAPeakCountsOnlyWorkThatFinishesInTime(t *testing.T) {
	lock := func() contest.Session { return queueLock{held: make(chan struct{}, 1)} }
	if m := measurePeak(t, lock, time.Hour); m["useful %"] < 99.9 || m["useful %"] > 100 || m["cancelled"]+m["two holders"] > 0 {
		t.Errorf("with a distant deadline: got %v, want all of the time to be useful", m)
	}
	if m := measurePeak(t, lock, 2*time.Second); m["useful %"] > 12 || m["cancelled"] < 1000 || m["errors"] > 0 {
		t.Errorf("with a deadline of 2 s: got %v, want useful work only until then", m)
	}
}

func TestAPeakNoticesTwoHolders(t *testing.T) {
	if m := measurePeak(t, func() contest.Session { return noLock{} }, time.Second); m["two holders"] == 0 {
		t.Errorf("got %v, want two holders", m)
	}
}
