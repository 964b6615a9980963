// Package restart_test restarts the replicas of a job in mid-run, in virtual time.
package restart_test

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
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

func TestEveryRunSurvivesARollingRestart(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.DiscardHandler))
	for name, byShutdown := range map[string]bool{"Shutdown": true, "a cancelled context": false} {
		t.Run(name, func(t *testing.T) {
			random, beyondLimit := seeded.New(), 0
			for range 1000 {
				synctest.Test(t, func(t *testing.T) {
					f := &fleet{T: t, store: memstore.New(), byShutdown: byShutdown}
					if f.restart(random) > 3 {
						beyondLimit++
					}
				})
			}
			t.Logf("%d of 1000 runs needed more than three attempts", beyondLimit)
			assert.Positive(t, beyondLimit, "no trial would have used up the attempts")
		})
	}
}

// fleet is three replicas of an hourly job, which locks five accounts for a minute each.
type fleet struct {
	*testing.T
	store      guard.Store
	byShutdown bool
	finished   atomic.Int32
}

// restart replaces one replica after the other during a run, and returns the number of attempts.
func (f *fleet) restart(random seeded.Rand) int {
	stops := []func(){f.start(), f.start(), f.start()}
	time.Sleep(time.Hour + random.Duration(5*time.Minute))
	for _, i := range random.Perm(len(stops)) {
		stops[i]()
		time.Sleep(random.Duration(30 * time.Second))
		stops[i] = f.start()
		time.Sleep(random.Duration(time.Minute))
	}
	time.Sleep(6 * time.Minute)
	for _, stop := range stops {
		stop()
	}
	locks, err := guard.New(f.store)
	require.NoError(f, err)
	info, err := job.Status(f.Context(), locks.Name("billing"))
	require.NoError(f, err)
	require.Equal(f, job.Succeeded, info.State, "%+v", info.Runs)
	require.EqualValues(f, 1, f.finished.Load())
	return info.Runs[0].Number
}

// start starts a replica, and returns the function that stops it.
func (f *fleet) start() (stop func()) {
	locks, err := guard.New(f.store)
	require.NoError(f, err)
	ctx, cancel := context.WithCancel(f.Context())
	var running sync.WaitGroup
	running.Go(func() {
		err := job.Run(ctx, locks.Name("billing"), job.Every(time.Hour), func(ctx context.Context, _ time.Time) error {
			for account := range 5 {
				if err := guard.Do(ctx, locks.Name(strconv.Itoa(account)), bill); err != nil {
					return err
				}
			}
			f.finished.Add(1)
			return nil
		})
		assert.True(f, errors.Is(err, guard.ErrClosed) || errors.Is(err, context.Canceled), err)
	})
	return func() {
		if f.byShutdown {
			drain, cancel := context.WithTimeout(ctx, 25*time.Second)
			defer cancel()
			_ = locks.Shutdown(drain)
			running.Wait()
		}
		cancel()
		running.Wait()
		assert.NoError(f, locks.Close(f.Context()))
	}
}

func bill(ctx context.Context) error {
	select {
	case <-time.After(time.Minute):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
