package demo

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

var errMailServer = errors.New("send invoice: the mail server does not answer")

// runJobs runs two jobs until ctx ends. Every fourth run of one of them fails.
func runJobs(ctx context.Context, locks *guard.Guard) {
	const purgeEvery, invoiceEvery = 5 * time.Second, 10 * time.Second
	purge := func(ctx context.Context, _ time.Time) error { return work(ctx) }
	invoice := func(ctx context.Context, due time.Time) error {
		if due.Truncate(4 * invoiceEvery).Equal(due) {
			return errMailServer
		}
		return work(ctx)
	}
	var all sync.WaitGroup // On the embedded store, Run returns only when ctx ends.
	all.Go(func() { _ = job.Run(ctx, locks.Name("purge-carts"), job.Every(purgeEvery), purge) })
	all.Go(func() { _ = job.Run(ctx, locks.Name("send-invoices"), job.Every(invoiceEvery), invoice) })
	all.Wait()
}

// work takes long enough to be seen on the page.
func work(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(time.Second):
		return nil
	}
}
