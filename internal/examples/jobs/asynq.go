package jobs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/hibiken/asynq"

	"github.com/holdfast-go/holdfast/guard"
)

// errPostponed marks a task that has not begun, because it could not get its lock yet.
var errPostponed = errors.New("the task is postponed")

const postponeBy = time.Second

// Billing handles tasks whose payload is a customer, one per customer at a time. Use it with [Patient]. A task goes
// back to its queue while its customer is busy, the store refuses calls or the Guard is shutting down.
//
// asynq archives a task after any error of its last attempt, which with MaxRetry(0) is the first. Such a task waits
// for its lock instead, and occupies a worker meanwhile. asynq counts it as running, and so still archives it if that
// worker crashes or the task's time is up. Give tasks a retry if you can. Otherwise choose a Timeout, 30 minutes by
// default, that covers all the tasks that a customer can have at once.
func Billing(locks *guard.Guard, bill func(ctx context.Context, customer string) error) asynq.HandlerFunc {
	customers := locks.Class("customer")
	return func(ctx context.Context, t *asynq.Task) error {
		customer := string(t.Payload())
		name := customers.Name(customer)
		work := func(ctx context.Context) error { return bill(ctx, customer) }
		if !isLastAttempt(ctx) {
			return runOrPostpone(ctx, name.Wait(0), work) // The worker is free for other customers.
		}
		// The wait can end early, because the Guard has a Wait or is shutting down. When asynq shuts down too,
		// it puts the task back into its queue and ends ctx.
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

// runOrPostpone returns errPostponed if work has not begun, unless the name is invalid and so can never be locked.
func runOrPostpone(ctx context.Context, name guard.Name, work func(context.Context) error) error {
	began := false
	err := guard.Do(ctx, name, func(ctx context.Context) error {
		began = true
		return work(ctx)
	})
	if began || errors.Is(err, guard.ErrInvalid) {
		return err
	}
	if !errors.Is(err, guard.ErrHeld) { // Even a wrong password must not empty the queue, but somebody has to see it.
		slog.WarnContext(ctx, "the task is postponed", "error", err)
	}
	return fmt.Errorf("%w: %w", errPostponed, err)
}

// Patient returns a configuration with which a postponed task is tried again after a second or two, and does not use up
// its retries. Without it asynq treats such a task as failed.
func Patient() asynq.Config {
	return asynq.Config{
		DelayedTaskCheckInterval: postponeBy, // By default asynq looks for due tasks only every 5 s.
		IsFailure:                func(err error) bool { return !errors.Is(err, errPostponed) },
		RetryDelayFunc: func(n int, err error, t *asynq.Task) time.Duration {
			if errors.Is(err, errPostponed) {
				return postponeBy
			}
			return asynq.DefaultRetryDelayFunc(n, err, t)
		},
	}
}
