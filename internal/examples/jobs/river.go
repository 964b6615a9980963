package jobs

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/riverqueue/river"

	"github.com/holdfast-go/holdfast/guard"
)

// Invoice is a job for one customer.
type Invoice struct{ Customer string }

// Kind is the job's name in the queue.
func (Invoice) Kind() string { return "invoice" }

// InvoiceWorker works on one invoice per customer at a time.
type InvoiceWorker struct {
	river.WorkerDefaults[Invoice]

	Customers *guard.Guard // locks.Class("customer")
	Bill      func(context.Context, Invoice) error
}

// Work snoozes the job while its customer is busy, the store refuses calls or the Guard is shutting down. A snooze
// costs no attempt, not even the last one. After an error, river would discard such a job although it has never run.
func (w *InvoiceWorker) Work(ctx context.Context, job *river.Job[Invoice]) error {
	ran, err := guard.Try(ctx, w.Customers.Name(job.Args.Customer), func(ctx context.Context) error { return w.Bill(ctx, job.Args) })
	if ran || errors.Is(err, guard.ErrInvalid) { // An invalid name can never be locked.
		return err
	}
	if err != nil { // Even a wrong password must not empty the queue, but somebody has to see it.
		slog.WarnContext(ctx, "the job is snoozed", "error", err)
	}
	return river.JobSnooze(time.Second)
}
