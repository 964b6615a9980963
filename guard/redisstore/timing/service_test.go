package timing_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// Redis is killed under a service with a hundred calls a second, each with half a
// second of patience. Nothing piles up, and the service can stop at once.
func TestAServiceOutlivesItsRedis(t *testing.T) {
	const patience = 500 * time.Millisecond
	s := redistest.Start(t)
	store, err := redisstore.New(s.Client(t))
	require.NoError(t, err)
	g, err := guard.New(store)
	require.NoError(t, err)

	var calls sync.WaitGroup
	var slowest durations
	var closing atomic.Bool
	most := 0
	serve := func(d time.Duration, expect func(error) bool) {
		for start, i := time.Now(), 0; time.Since(start) < d; i++ {
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				began := time.Now()
				err := guard.Do(ctx, g.Name("order", fmt.Sprint(i%40)), func(context.Context) error {
					time.Sleep(5 * time.Millisecond)
					return nil
				})
				slowest.add(took(began))
				assert.True(t, expect(err) || closing.Load() && errors.Is(err, guard.ErrClosed), "%v", err)
			})
			time.Sleep(10 * time.Millisecond)
			most = max(most, runtime.NumGoroutine())
		}
	}
	serve(time.Second, func(err error) bool { return err == nil })
	before := most
	held, err := guard.Acquire(t.Context(), g.Name("order", "held"))
	require.NoError(t, err)
	s.Kill()
	calls.Go(func() { assert.NoError(t, held.Release()) })
	serve(3*time.Second, func(err error) bool {
		return err == nil || errors.Is(err, guard.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded)
	})
	t.Logf("%d goroutines, then %d", before, most)
	assert.LessOrEqual(t, most, before+100)
	closing.Store(true)

	stopped := time.Now()
	err = g.Close(t.Context())
	assert.LessOrEqual(t, took(stopped), 2*time.Second+slack)
	require.ErrorIs(t, err, guard.ErrUnavailable)
	assert.ErrorContains(t, err, "order/", "it names some of what may stay taken")
	calls.Wait()
	assert.LessOrEqual(t, took(stopped), 3*time.Second)
	slowest.within(t, patience+slack)
}
