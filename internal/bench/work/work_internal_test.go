package work

import (
	"context"
	"sync"
	"testing"

	"github.com/holdfast-go/holdfast/internal/bench/contest"
	"github.com/holdfast-go/holdfast/internal/bench/server"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// nameRecorder grants every lock, and notes its name.
type nameRecorder struct {
	contest.Session
	names sync.Map
}

func (l *nameRecorder) Acquire(_ context.Context, name string) (contest.Lease, error) {
	l.names.Store(name, nil)
	return l, nil
}

func (*nameRecorder) Release(context.Context) error { return nil }

// With names that are used again, one stall of the server would slow down all later repetitions.
func TestMeasurementsOfFreeLocksShareNoName(t *testing.T) {
	redis, err := server.Start(redistest.Binary(t))
	if err != nil {
		t.Fatal(err)
	}
	defer redis.Close()
	r, shape := &Run{Servers: []*server.Server{redis}}, Shape{Goroutines: 2}
	for workload, tc := range map[string]struct {
		names   int
		measure func(session) (Metrics, error)
	}{
		"w1":          {1, func(s session) (Metrics, error) { return r.w1(s, ms) }},
		"w2":          {2, func(s session) (Metrics, error) { return r.w2(s, shape, ms) }},
		"w9 alone":    {1, func(s session) (Metrics, error) { return r.alone([]session{s}, Shape{Use: again}, ms) }},
		"w9 together": {2, func(s session) (Metrics, error) { return r.together([]session{s}, shape, ms) }},
		"w12":         {2, func(s session) (Metrics, error) { return r.serve([]session{s}, shape, 0, ms) }},
	} {
		const repetitions = 3
		lock := &nameRecorder{}
		for range repetitions {
			if _, err := tc.measure(session{Session: lock}); err != nil {
				t.Fatal(err)
			}
		}
		used := 0
		for range lock.names.Range {
			used++
		}
		if want := repetitions * tc.names; used != want {
			t.Errorf("%s used %d names, want %d", workload, used, want)
		}
	}
}
