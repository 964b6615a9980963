package job_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

type work = func(context.Context, time.Time) error

var hourly = job.Every(time.Hour)

// fleet is the replicas of one job in virtual time, which starts at midnight UTC.
type fleet struct {
	t     *testing.T
	store guard.Store
	start time.Time

	mu     sync.Mutex
	calls  []string // the due times that the function got
	events []guard.JobEvent
}

func inFleet(t *testing.T, test func(*testing.T, *fleet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, &fleet{t: t, store: memstore.New(), start: time.Now()}) })
}

// at advances to that long after midnight, and lets everything happen that is due then.
func (f *fleet) at(offset string) {
	d, err := time.ParseDuration(offset)
	require.NoError(f.t, err)
	time.Sleep(time.Until(f.start.Add(d)))
	synctest.Wait()
}

// member is one replica with its link to the store.
type member struct {
	guard.Store
	guard.Saver

	locks       *guard.Guard
	name        guard.Name
	cut, noSave atomic.Bool
	cutAtSave   atomic.Bool  // The next save is stored, and the link is cut before its answer.
	skew, delay atomic.Int64 // added to the store's time, and to each request for the lock
	loads       atomic.Int64
	stop        func()
}

func (f *fleet) member(opts ...guard.Option) *member {
	m := &member{Store: f.store}
	m.Saver, _ = guard.As[guard.Saver](f.store)
	g, err := guard.New(m, append(opts, guard.Observe(f))...)
	require.NoError(f.t, err)
	m.locks, m.name = g, g.Name("report")
	f.t.Cleanup(func() {
		m.cut.Store(false)
		require.NoError(f.t, g.Close(context.Background()))
	})
	return m
}

func (f *fleet) run(s job.Schedule, fn work, opts ...job.Option) *member {
	return f.runOn(f.member(), s, fn, opts...)
}

func (f *fleet) runOn(m *member, s job.Schedule, fn work, opts ...job.Option) *member {
	ctx, cancel := context.WithCancel(f.t.Context())
	done := make(chan error)
	go func() { done <- job.Run(ctx, m.name, s, f.noting(fn), opts...) }()
	m.stop = sync.OnceFunc(func() {
		cancel()
		require.ErrorIs(f.t, <-done, context.Canceled)
	})
	f.t.Cleanup(m.stop)
	synctest.Wait()
	return m
}

func (f *fleet) noting(fn work) work {
	return func(ctx context.Context, due time.Time) error {
		f.mu.Lock()
		f.calls = append(f.calls, due.Format("15:04"))
		f.mu.Unlock()
		return fn(ctx, due)
	}
}

func (f *fleet) called() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.calls)
}

func (f *fleet) status() job.Info {
	info, err := job.Status(f.t.Context(), f.member().name)
	require.NoError(f.t, err)
	return info
}

// history has due time, state, and the attempt or the number missed, the oldest first.
func (f *fleet) history() (lines []string) {
	for _, a := range slices.Backward(f.status().Runs) {
		lines = append(lines, fmt.Sprint(a.Due.Format("15:04 "), a.State, " ", a.Number+a.Missed))
	}
	return lines
}

func (f *fleet) reported(kind guard.JobKind) []guard.JobEvent {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(f.events), func(e guard.JobEvent) bool { return e.Kind != kind })
}

func (*fleet) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }
func (*fleet) Event(context.Context, guard.Event)                      {}
func (*fleet) End(context.Context, guard.Outcome)                      {}

func (f *fleet) Job(_ context.Context, e guard.JobEvent) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.events = append(f.events, e)
}

func (m *member) Unwrap() guard.Store { return m.Store }

func (m *member) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if time.Sleep(time.Duration(m.delay.Load())); m.cut.Load() {
		return guard.Lease{}, guard.ErrUnavailable
	}
	return m.Store.Acquire(ctx, r)
}

func (m *member) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	if m.cut.Load() {
		return guard.Lease{}, guard.ErrUnavailable
	}
	return m.Store.Renew(ctx, l)
}

func (m *member) Release(ctx context.Context, l guard.Lease) error {
	if m.cut.Load() {
		return guard.ErrUnavailable
	}
	return m.Store.Release(ctx, l)
}

func (m *member) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	if m.cut.Load() || m.noSave.Load() {
		return guard.Version{}, guard.ErrUnavailable
	}
	version, err := m.Saver.Save(ctx, l, v)
	if m.cutAtSave.Swap(false) {
		m.cut.Store(true)
		return guard.Version{}, guard.ErrUnavailable
	}
	return version, err
}

func (m *member) Load(ctx context.Context, l guard.Lease) (guard.Saved, error) {
	if m.loads.Add(1); m.cut.Load() {
		return guard.Saved{}, guard.ErrUnavailable
	}
	v, err := m.Saver.Load(ctx, l)
	v.Time = v.Time.Add(time.Duration(m.skew.Load()))
	return v, err
}

func succeed(context.Context, time.Time) error { return nil }

func takes(d time.Duration) work {
	return func(ctx context.Context, _ time.Time) error {
		// Goroutines of one bubble that read from expired timers at once crash the race detector: https://go.dev/issue/78156.
		if d <= 0 {
			return nil
		}
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func cronIn(t *testing.T, expr, zone string) job.Schedule {
	t.Helper()
	loc, err := time.LoadLocation(zone)
	require.NoError(t, err)
	s, err := job.Cron(expr, loc)
	require.NoError(t, err)
	return s
}
