package redisstore_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestOneCallGivesItsValueToAFleet(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	var runs atomic.Int32
	var all sync.WaitGroup
	for range 10 {
		g := newGuard(t, s.Client(t))
		for range 100 {
			all.Go(func() {
				v, err := guard.Remember(t.Context(), g.Name("rates"), time.Minute, func(context.Context) (string, error) {
					runs.Add(1)
					time.Sleep(100 * time.Millisecond)
					return "1.08", nil
				})
				assert.NoError(t, err)
				assert.Equal(t, "1.08", v)
			})
		}
	}
	all.Wait()
	assert.Equal(t, int32(1), runs.Load())
	err := guard.Do(t.Context(), newGuard(t, s.Client(t)).Name("rates").Wait(0), nothing)
	held, _ := errors.AsType[*guard.HeldError](err)
	require.NotNil(t, held, "%v", err)
	assert.Greater(t, held.RetryIn, 50*time.Second)
	left, err := s.Client(t).PTTL(t.Context(), "lock:{rates}").Result()
	require.NoError(t, err)
	assert.Greater(t, left, 50*time.Second)
}
