package jobs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hibiken/asynq"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/retry"
)

// errPostponed marks a task that has not begun, because it could not get its lock yet.
var errPostponed = errors.New("the task is postponed")

const postponeBy = time.Second

// Billing handles tasks whose payload is a customer, one per customer at a time. Use it with [Patient]. A task goes
// back to its queue while its customer is busy, the store is unreachable or locks is shutting down.
//
// asynq archives a task after any error of its last attempt, which with MaxRetry(0) is the first. Such a task waits
// for its lock instead, and occupies a worker meanwhile. The wait counts for the task's Timeout, 30 minutes by default,
// and asynq archives the task when that ends. So choose one that covers all the tasks that a customer can have at once.
func Billing(locks *guard.Guard, bill func(ctx context.Context, customer string) error) asynq.HandlerFunc {
	customers := locks.Class("customer")
	return func(ctx context.Context, t *asynq.Task) error {
		customer := string(t.Payload())
		name := customers.Name(customer)
		work := func(ctx context.Context) error { return bill(ctx, customer) }
		if !isLastAttempt(ctx) {
			return runOrPostpone(ctx, name.Wait(0), work) // The worker is free for other customers.
		}
		// The wait can end early, by an option of locks or by its shutdown. When asynq shuts down too, it puts the
		// task back into its queue and ends ctx.
		for {
			err := runOrPostpone(ctx, name, work)
			if !errors.Is(err, errPostponed) {
				return err
			}
			select {
			case <-ctx.Done():
				return err
			case <-time.After(postponeBy):
			}
		}
	}
}

func isLastAttempt(ctx context.Context) bool {
	retried, _ := asynq.GetRetryCount(ctx)
	maxRetry, _ := asynq.GetMaxRetry(ctx)
	return retried >= maxRetry
}

// runOrPostpone returns errPostponed if work has not begun, and a later attempt may get the lock.
func runOrPostpone(ctx context.Context, name guard.Name, work func(context.Context) error) error {
	began := false
	err := guard.Do(ctx, name, func(ctx context.Context) error {
		began = true
		return work(ctx)
	})
	isTemporary := !retry.IsPermanent(err) || errors.Is(err, guard.ErrClosed) // Another process has an open Guard.
	if !began && isTemporary {
		return fmt.Errorf("%w: %w", errPostponed, err)
	}
	return err
}

// Patient returns a configuration with which a postponed task is tried again after a second, and does not use up its
// retries. Without it asynq treats such a task as failed.
func Patient() asynq.Config {
	return asynq.Config{
		IsFailure: func(err error) bool { return !errors.Is(err, errPostponed) },
		RetryDelayFunc: func(n int, err error, t *asynq.Task) time.Duration {
			if errors.Is(err, errPostponed) {
				return postponeBy
			}
			return asynq.DefaultRetryDelayFunc(n, err, t)
		},
	}
}
