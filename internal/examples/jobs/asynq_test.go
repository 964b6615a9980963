package jobs_test

import (
	"context"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/examples/jobs"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestATaskIsTriedAgainWhenItsCustomerWasBusy(t *testing.T) {
	server := redistest.Start(t)
	var inside redistest.Oracle
	busy, done := make(chan struct{}, 10), make(chan string, 10)
	for range 2 { // processes
		rdb := server.Client(t)
		store, err := redisstore.New(rdb)
		require.NoError(t, err)
		config := jobs.Patient()
		config.Concurrency = 4
		config.DelayedTaskCheckInterval = 50 * time.Millisecond
		config.ErrorHandler = asynq.ErrorHandlerFunc(func(context.Context, *asynq.Task, error) { busy <- struct{}{} })
		workers := asynq.NewServerFromRedisClient(rdb, config)
		require.NoError(t, workers.Start(jobs.Billing(replica(t, store), func(_ context.Context, customer string) error {
			defer inside.Enter(customer)()
			if inside.Total() == 1 {
				for range 4 { // until both others were refused twice, more often than they may fail
					<-busy
				}
			}
			done <- customer
			return nil
		})))
		defer workers.Shutdown()
	}
	queue := asynq.NewClientFromRedisClient(server.Client(t))
	for range 3 {
		_, err := queue.Enqueue(asynq.NewTask("invoice", []byte("ann")), asynq.MaxRetry(1))
		require.NoError(t, err)
	}
	for range 3 {
		select {
		case customer := <-done:
			assert.Equal(t, "ann", customer)
		case <-time.After(time.Minute):
			t.Fatal("a task is missing")
		}
	}
	assert.Equal(t, 1, inside.Max())
}
