package jobs_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/jobs"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// billingQueue is a real queue of asynq, whose workers keep their locks in memory.
type billingQueue struct {
	t     *testing.T
	rdb   *redis.Client
	store *memstore.Store

	bill     func() error
	billings atomic.Int32
	attempts attemptCounter
}

// attemptCounter is an observer that counts the calls that wait, and those that have ended with an error.
type attemptCounter struct{ waiting, failed atomic.Int32 }

func (*attemptCounter) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }

func (c *attemptCounter) Event(_ context.Context, e guard.Event) {
	if e.Kind == guard.Waiting {
		c.waiting.Add(1)
	}
}

func (c *attemptCounter) End(_ context.Context, o guard.Outcome) {
	if o.Err != nil {
		c.failed.Add(1)
	}
}

func newBillingQueue(t *testing.T) *billingQueue {
	t.Parallel()
	return &billingQueue{t: t, rdb: redistest.Start(t).Client(t), store: memstore.New(), bill: func() error { return nil }}
}

func (q *billingQueue) startWorker(options ...guard.Option) (*guard.Guard, *asynq.Server) {
	return q.startWorkerOn(q.store, options...)
}

func (q *billingQueue) startWorkerOn(store guard.Store, options ...guard.Option) (*guard.Guard, *asynq.Server) {
	locks, err := guard.New(store, append(options, guard.Observe(&q.attempts))...)
	require.NoError(q.t, err)
	config := jobs.Patient()
	config.Concurrency, config.LogLevel, config.ShutdownTimeout = 4, asynq.FatalLevel, 100*time.Millisecond
	config.TaskCheckInterval = 20 * time.Millisecond
	server := asynq.NewServerFromRedisClient(q.rdb, config)
	require.NoError(q.t, server.Start(jobs.Billing(locks, func(context.Context, string) error {
		q.billings.Add(1)
		return q.bill()
	})))
	q.t.Cleanup(server.Shutdown)
	return locks, server
}

// enqueue returns the id of a new task.
func (q *billingQueue) enqueue(customer string, options ...asynq.Option) string {
	task := asynq.NewTask("invoice", []byte(customer), asynq.Retention(time.Hour))
	info, err := asynq.NewClientFromRedisClient(q.rdb).Enqueue(task, options...)
	require.NoError(q.t, err)
	return info.ID
}

// occupy holds the lock of a customer in another process.
func (q *billingQueue) occupy(customer string) *guard.Lock {
	lock, err := guard.Acquire(q.t.Context(), replica(q.t, q.store).Name("customer", customer))
	require.NoError(q.t, err)
	return lock
}

func (q *billingQueue) awaitCount(counter *atomic.Int32, atLeast int32) {
	require.Eventually(q.t, func() bool { return counter.Load() >= atLeast }, 30*time.Second, 10*time.Millisecond)
}

// awaitEnd returns a task once it is completed or archived.
func (q *billingQueue) awaitEnd(id string) (task *asynq.TaskInfo) {
	require.EventuallyWithT(q.t, func(t *assert.CollectT) {
		var err error
		task, err = asynq.NewInspectorFromRedisClient(q.rdb).GetTaskInfo("default", id)
		require.NoError(t, err)
		assert.Contains(t, []asynq.TaskState{asynq.TaskStateCompleted, asynq.TaskStateArchived}, task.State)
	}, 30*time.Second, 10*time.Millisecond)
	return task
}

func TestTasksWithoutRetriesWaitForTheirCustomer(t *testing.T) {
	q := newBillingQueue(t)
	lock := q.occupy("ann")
	q.startWorker()
	tasks := []string{q.enqueue("ann", asynq.MaxRetry(0)), q.enqueue("ann", asynq.MaxRetry(0)), q.enqueue("ann", asynq.MaxRetry(0))}
	q.awaitCount(&q.attempts.waiting, 3)
	assert.Zero(t, q.billings.Load())

	require.NoError(t, lock.Release())
	for _, id := range tasks {
		assert.Equal(t, asynq.TaskStateCompleted, q.awaitEnd(id).State)
	}
	assert.Equal(t, int32(3), q.billings.Load())
}

func TestTheLastAttemptOfAFailedTaskWaitsForItsCustomer(t *testing.T) {
	q := newBillingQueue(t)
	q.bill = func() error {
		if q.billings.Load() == 1 {
			return errors.New("the bank is down")
		}
		return nil
	}
	q.startWorker()
	id := q.enqueue("ann", asynq.MaxRetry(1))
	q.awaitCount(&q.billings, 1)
	lock := q.occupy("ann")
	require.Eventually(t, func() bool { // This skips asynq's back-off, once the task is due for a retry.
		return asynq.NewInspectorFromRedisClient(q.rdb).RunTask("default", id) == nil
	}, 30*time.Second, 10*time.Millisecond)
	q.awaitCount(&q.attempts.waiting, 1)

	require.NoError(t, lock.Release())
	task := q.awaitEnd(id)
	assert.Equal(t, asynq.TaskStateCompleted, task.State)
	assert.Equal(t, 1, task.Retried)
}

func TestATaskWithoutRetriesOutlastsTheWaitOfItsGuard(t *testing.T) {
	q := newBillingQueue(t)
	lock := q.occupy("ann")
	q.startWorker(guard.Wait(10 * time.Millisecond))
	id := q.enqueue("ann", asynq.MaxRetry(0))
	q.awaitCount(&q.attempts.failed, 1)

	require.NoError(t, lock.Release())
	assert.Equal(t, asynq.TaskStateCompleted, q.awaitEnd(id).State)
}

func TestATaskThatWaitsDuringADeployRunsOnTheNextWorker(t *testing.T) {
	q := newBillingQueue(t)
	lock := q.occupy("ann")
	locks, server := q.startWorker()
	id := q.enqueue("ann", asynq.MaxRetry(0))
	q.awaitCount(&q.attempts.waiting, 1)
	require.NoError(t, locks.Shutdown(t.Context()))
	server.Shutdown()

	require.NoError(t, lock.Release())
	q.startWorker()
	assert.Equal(t, asynq.TaskStateCompleted, q.awaitEnd(id).State)
	assert.Equal(t, int32(1), q.billings.Load())
}

func TestAnOutageOfTheStoreCostsATaskNoRetry(t *testing.T) {
	q := newBillingQueue(t)
	q.store.SetOutage(true)
	q.startWorker()
	id := q.enqueue("ann", asynq.MaxRetry(1))
	q.awaitCount(&q.attempts.failed, 1)

	q.store.SetOutage(false)
	task := q.awaitEnd(id)
	assert.Equal(t, asynq.TaskStateCompleted, task.State)
	assert.Zero(t, task.Retried)
}

func TestAWorkerThatTheStoreRefusesLeavesItsTasksToTheNext(t *testing.T) {
	q := newBillingQueue(t)
	_, refused := q.startWorkerOn(storeWithoutPassword(t))
	id := q.enqueue("ann", asynq.MaxRetry(0))
	q.awaitCount(&q.attempts.failed, 1)
	refused.Shutdown()

	q.startWorker()
	assert.Equal(t, asynq.TaskStateCompleted, q.awaitEnd(id).State)
}

func TestPatientLooksForAPostponedTaskEverySecond(t *testing.T) {
	assert.Equal(t, time.Second, jobs.Patient().DelayedTaskCheckInterval)
}

func TestATaskWithoutRetriesIsArchivedIfItHasFailedOrCanNeverRun(t *testing.T) {
	q := newBillingQueue(t)
	q.bill = func() error { return guard.ErrHeld } // This is the error of a lock inside the work.
	q.startWorker()

	for customer, want := range map[string]error{"ann": guard.ErrHeld, "": guard.ErrInvalid} {
		task := q.awaitEnd(q.enqueue(customer, asynq.MaxRetry(0)))
		assert.Equal(t, asynq.TaskStateArchived, task.State)
		assert.Contains(t, task.LastErr, want.Error())
	}
	assert.Equal(t, int32(1), q.billings.Load())
}
