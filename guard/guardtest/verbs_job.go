package guardtest

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

// dueOnce is a schedule with one due time, so that a slow machine cannot reach a second one.
type dueOnce struct{ at time.Time }

func (d dueOnce) Next(t time.Time) time.Time {
	if t.Before(d.at) {
		return d.at
	}
	return time.Time{}
}

func (s scenario) repeatsJob() {
	observer := s.replica().lock
	info, err := job.Status(s.ctx, observer)
	if _, ok := s.findSaver(); !ok {
		require.ErrorIs(s, err, guard.ErrUnsupported)
		return
	}
	require.NoError(s, err)
	schedule := dueOnce{info.Time.Add(time.Second)}
	s.dies(func(r replica, die work) error {
		fn := func(ctx context.Context, _ time.Time) error { return die(ctx) }
		_, err := job.RunDue(s.ctx, r.lock, schedule, fn, job.CatchUp(time.Hour))
		return err
	})

	var runs atomic.Int32
	s.onThreeReplicas(func(r replica) {
		ctx, stop := context.WithCancel(s.ctx)
		go func() {
			defer stop()
			awaitSuccess(ctx, observer)
		}()
		assert.ErrorIs(s, job.Run(ctx, r.lock, schedule, func(_ context.Context, due time.Time) error {
			assert.WithinDuration(s, schedule.at, due, 0)
			runs.Add(1)
			return nil
		}), context.Canceled)
	})
	assert.EqualValues(s, 1, runs.Load())
	info, err = job.Status(s.ctx, observer)
	require.NoError(s, err)
	require.GreaterOrEqual(s, len(info.Runs), 2)
	assert.Equal(s, job.Succeeded, info.Runs[0].State)
	assert.Equal(s, job.Dead, info.Runs[1].State)
	assert.Equal(s, len(info.Runs), info.Runs[0].Number)
}

func (s scenario) operatesJob() {
	operator := s.replica().lock
	info, err := job.Status(s.ctx, operator)
	if _, ok := s.findSaver(); !ok {
		require.ErrorIs(s, job.Pause(s.ctx, operator), guard.ErrUnsupported)
		return
	}
	require.NoError(s, err)
	schedule, late := dueOnce{info.Time.Add(time.Second)}, job.CatchUp(time.Hour)
	var got time.Time
	note := func(ctx context.Context, due time.Time) error { got = due; return ctx.Err() }
	_, err = job.RunDue(s.ctx, s.replica().lock, schedule, func(context.Context, time.Time) error {
		ran, err := job.RunDue(s.ctx, operator, schedule, note, late)
		assert.NoError(s, err)
		assert.False(s, ran)
		return assert.AnError
	}, late)
	require.ErrorIs(s, err, assert.AnError)
	_, err = job.RunDue(s.ctx, operator, schedule, note, late, job.RequireSuccess())
	require.ErrorIs(s, err, job.ErrNotSucceeded)

	require.NoError(s, job.Pause(s.ctx, operator))
	require.ErrorIs(s, guard.Do(s.ctx, operator, func(ctx context.Context) error { return guard.Save(ctx, operator, time.Hour, 1) }), guard.ErrInvalid)
	require.NoError(s, job.Repeat(s.ctx, operator, time.Time{}, note))
	assert.WithinDuration(s, schedule.at, got, 0)
	info, err = job.Status(s.ctx, operator)
	require.NoError(s, err)
	assert.Equal(s, job.Paused, info.State)

	require.NoError(s, job.Resume(s.ctx, operator))
	_, err = job.RunDue(s.ctx, operator, schedule, note, late, job.RequireSuccess())
	require.NoError(s, err)
}

func (s scenario) movesFromOncePer() {
	if _, ok := s.findSaver(); !ok {
		return // Package job refuses such a store, which repeatsJob checks.
	}
	n := s.replica().lock
	_, err := guard.OncePer(s.ctx, n, time.Hour, func(context.Context) error { return assert.AnError })
	require.ErrorIs(s, err, assert.AnError)
	if err := guard.Break(s.ctx, n, 1); errors.Is(err, guard.ErrUnsupported) {
		return
	}
	info, err := job.Status(s.ctx, n)
	require.NoError(s, err)
	// The last run stands for the due times of the next 10 s, which is how early a caller may be.
	schedule := dueOnce{info.Runs[0].Began.Add(11 * time.Second)}
	ctx, stop := context.WithCancel(s.ctx)
	defer stop()
	require.ErrorIs(s, job.Run(ctx, n, schedule, func(context.Context, time.Time) error { stop(); return nil }), context.Canceled)
}

// awaitSuccess returns when a run of the job is recorded as succeeded, or ctx ends.
func awaitSuccess(ctx context.Context, n guard.Name) {
	for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		if info, err := job.Status(ctx, n); err == nil && info.State == job.Succeeded {
			return
		}
	}
}
