package guardtest

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

func (s scenario) shutsDown() {
	r, other := s.replica(), s.replica()
	stopped := make(chan error, 1)
	require.NoError(s, guard.Do(s.ctx, r.lock, func(ctx context.Context) error {
		go func() { stopped <- r.Shutdown(s.ctx) }()
		<-r.lock.Closed()
		assert.ErrorIs(s, guard.Do(s.ctx, r.Name(s.name, "second"), succeed), guard.ErrClosed)
		return guard.Do(ctx, r.Name(s.name, "second"), succeed)
	}))
	require.NoError(s, <-stopped)
	s.becomesFree(other.lock)
	s.becomesFree(other.Name(s.name, "second"))
}

// repeatsInterruptedJob has one replica after the other attempt a run that hides the errors of its
// inner lock. The limit allows for the one interruption that is no orderly stop.
func (s scenario) repeatsInterruptedJob() {
	observer := s.replica().lock
	info, err := job.Status(s.ctx, observer)
	if _, ok := s.findSaver(); !ok {
		require.ErrorIs(s, err, guard.ErrUnsupported)
		return
	}
	require.NoError(s, err)
	schedule := dueOnce{info.Time.Add(time.Second)}
	var stops sync.WaitGroup
	defer stops.Wait()
	expired, cancel := context.WithCancel(s.ctx)
	cancel()
	for _, attempt := range []func(context.Context, replica) error{
		func(ctx context.Context, r replica) error {
			stops.Go(func() { assert.NoError(s, r.Close(s.ctx)) })
			<-r.lock.Closed()
			return guard.Do(ctx, r.Name(s.name, "inner"), succeed)
		},
		func(ctx context.Context, r replica) error {
			stops.Go(func() { assert.ErrorIs(s, r.Shutdown(expired), context.Canceled) })
			<-ctx.Done()
			return ctx.Err()
		},
	} {
		r := s.replica(guard.TTL(longTTL))
		ran, err := job.RunDue(s.ctx, r.lock, schedule, func(ctx context.Context, _ time.Time) error {
			return errors.New(attempt(ctx, r).Error())
		}, job.CatchUp(time.Hour), job.MaxInterruptions(1))
		require.ErrorIs(s, err, guard.ErrClosed)
		require.True(s, ran)
	}

	inner, calls := s.replica(guard.TTL(shortTTL)), 0
	_, err = job.RunDue(s.ctx, s.replica(guard.TTL(2*shortTTL)).lock, schedule, func(ctx context.Context, _ time.Time) error {
		if calls++; calls > 1 {
			return nil
		}
		_ = guard.Do(ctx, inner.Name(s.name, "inner"), func(ctx context.Context) error {
			inner.link.cut.Store(true)
			<-ctx.Done()
			return ctx.Err()
		})
		return errWork
	}, job.MaxInterruptions(2))
	require.NoError(s, err)
	info, err = job.Status(s.ctx, observer)
	require.NoError(s, err)
	assert.Equal(s, job.Succeeded, info.State)
	assert.Equal(s, 4, info.Runs[0].Number)
}

func (s scenario) admitsABurst() {
	r := s.replica(guard.MaxWaiters(2))
	remember := func() {
		v, err := guard.Remember(s.ctx, r.lock, time.Hour, func(context.Context) (int, error) { return 7, nil })
		assert.NoError(s, err)
		assert.Equal(s, 7, v)
	}
	remember()
	var calls sync.WaitGroup
	for range 20 {
		calls.Go(remember)
		if !s.config.NoPlaces {
			calls.Go(func() { assert.NoError(s, guard.Do(s.ctx, r.With(guard.Shared()).Name(s.name, "shared"), succeed)) })
		}
	}
	calls.Wait()
}
