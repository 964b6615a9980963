package casstore

import (
	"cmp"
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// firstReport is how long a watch has to report the present item. Waiters would otherwise depend on one that hangs.
const firstReport = 3 * time.Second

// watchedTable is the [cas.Watcher].
type watchedTable struct {
	*table
	watcher Watcher
}

// Watch accepts an estimate of the time, since a waiter only decides when to ask again.
func (t watchedTable) Watch(ctx context.Context, name string, each func(cas.Row)) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	silence := time.AfterFunc(firstReport, func() { stop(errIgnored) })
	defer silence.Stop()
	report := func(item Item) {
		silence.Stop()
		row, damaged := decode(item, name)
		limited, cancel := storekit.Limit(ctx)
		defer cancel()
		now, err := run(limited, &t.watchTimes, func() (time.Time, error) { return t.roughTimeOf(limited, item) })
		if err = cmp.Or(damaged, err); err != nil {
			stop(err)
		} else if ctx.Err() == nil {
			each(t.dated(row, item, now))
		}
	}
	_, err := run(ctx, &t.watches, func() (struct{}, error) { return struct{}{}, t.watcher.Watch(ctx, t.key(name), report) })
	return err
}
