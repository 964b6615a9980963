package job_test

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/retry"
)

func TestFirstRunDue(t *testing.T) {
	for _, tc := range []struct {
		at   string
		skew time.Duration
		opts []job.Option
		ran  bool
	}{
		{at: "59m49s"},
		{at: "59m50s", ran: true},
		{at: "1h", skew: -3 * time.Minute, ran: true},
		{at: "1h59s", ran: true},
		{at: "1h1m"},
		{at: "1h30m", opts: []job.Option{job.CatchUp(30 * time.Minute)}, ran: true},
		{at: "1h30m", opts: []job.Option{job.CatchUp(24 * time.Hour)}, ran: true},
	} {
		inFleet(t, func(t *testing.T, f *fleet) {
			m := f.member()
			m.skew.Store(int64(tc.skew))
			f.at(tc.at)
			for _, want := range []bool{tc.ran, false} {
				ran, err := job.RunDue(t.Context(), m.name, hourly, succeed, tc.opts...)
				require.NoError(t, err)
				require.Equal(t, want, ran, tc.at)
			}
			if tc.ran {
				assert.Equal(t, []string{"01:00 succeeded 1"}, f.history())
				assert.GreaterOrEqual(t, time.Since(f.start)+tc.skew, time.Hour)
			}
		})
	}
}

func TestRunDueRepeatsAnInterruptedRunBeforeItsOwn(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		first := f.run(hourly, takes(time.Hour))
		f.at("1h")
		ran, err := job.RunDue(t.Context(), f.member().name, hourly, succeed)
		require.NoError(t, err)
		assert.False(t, ran)
		first.stop()
		f.at("2h")
		ran, err = job.RunDue(t.Context(), f.member().name, hourly, succeed)
		require.NoError(t, err)
		assert.True(t, ran)
		assert.Equal(t, []string{"01:00 dead 1", "01:00 succeeded 2", "02:00 succeeded 1"}, f.history())
	})
}

func TestRunDueWaitsForAManualRunAndForItsRetries(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		n := f.member().name
		go func() { assert.NoError(t, job.RunNow(t.Context(), n, takes(70*time.Minute))) }()
		f.at("1h")
		ran, err := job.RunDue(t.Context(), f.member().name, hourly, fail, job.Retry(retry.Constant(time.Minute).Attempts(2)))
		assert.True(t, ran)
		assert.Equal(t, io.EOF, err)
		assert.Equal(t, []string{"00:00 succeeded 1", "01:00 failed 1", "01:00 failed 2"}, f.history())
	})
}

func TestRunDueDoesNotSkipSilently(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		lock, err := guard.Acquire(t.Context(), f.member().name)
		require.NoError(t, err)
		m := f.member()
		_, err = job.RunDue(t.Context(), m.name, hourly, succeed)
		require.NoError(t, lock.Release()) // This comes first, since the cleanup after a failure would wait for it.
		require.ErrorIs(t, err, guard.ErrHeld)
		m.cut.Store(true)
		_, err = job.RunDue(t.Context(), m.name, hourly, succeed)
		require.ErrorIs(t, err, guard.ErrUnavailable)
	})
}

// deafAtTheStart stores the start of a run but loses the answer, and then fails the requests that
// would take the start back or release the lease.
type deafAtTheStart struct {
	*member
	until atomic.Pointer[time.Time]
}

func (d *deafAtTheStart) failing() bool {
	until := d.until.Load()
	return until != nil && time.Now().Before(*until)
}

func (d *deafAtTheStart) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	if d.until.CompareAndSwap(nil, new(time.Now().Add(time.Second))) {
		_, _ = d.member.Save(ctx, l, v)
	}
	if d.failing() {
		return guard.Version{}, guard.ErrUnavailable
	}
	return d.member.Save(ctx, l, v)
}

func (d *deafAtTheStart) Release(ctx context.Context, l guard.Lease) error {
	if d.failing() {
		return guard.ErrUnavailable
	}
	return d.member.Release(ctx, l)
}

// RunDue took the recent start in the record and its own lease for another replica's run.
func TestRunDueDoesNotTakeItsOwnAbandonedStartForARun(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("1h")
		store := &deafAtTheStart{member: f.member()}
		locks, err := guard.New(store, guard.MaxHold(500*time.Millisecond), guard.ReleaseWithin(time.Millisecond))
		require.NoError(t, err)
		ran, err := job.RunDue(t.Context(), locks.Name("report"), hourly, succeed, job.AtMostOnce())
		require.NoError(t, err)
		assert.True(t, ran)
		assert.Equal(t, []string{"01:00 succeeded 1"}, f.history())
		require.NoError(t, locks.Close(t.Context()))
	})
}
