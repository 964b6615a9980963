package casstore

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/cas"
)

const (
	keepIdle = 10 * time.Minute // Tokens keep rising if the clock is set back by less.

	// firstSweep is how many items the first sweep of a process looks at. A short-lived process makes no
	// other, and has to get past the records of jobs, which stay.
	firstSweep = 16 * cas.SweepSize
	largeItem  = 8 << 10
	heavySweep = 256 << 10 // After that many bytes in large items it is no longer than the others.

	// deletionsAtOnce lets sweeps keep up with callers, which create their items concurrently too.
	deletionsAtOnce = 12

	maxFailures = 3 // A sweep passes over a few items that it may not delete, but does not try all in vain.
)

// resume is where the next sweep goes on in the list of all items.
type resume struct {
	mu     sync.Mutex
	cursor string
	owed   int // the items that sweeps have yet to look at
	large  int // the bytes that count towards heavySweep
	active bool
	begun  bool
}

// Sweep deletes the items that have been idle for keepIdle.
func (t *table) Sweep(ctx context.Context) error {
	if index, ok := t.backend.(Index); ok {
		_, err := t.sweepPage(ctx, "", t.pause.around(func(ctx context.Context, _ string) ([]Item, string, error) {
			items, err := index.ListExpired(ctx)
			return items, "", err
		}))
		return err
	}
	list := t.pause.around(t.backend.List)
	cursor, mine := t.resume.begin()
	for fromStart := false; mine; {
		fromStart = fromStart || cursor == ""
		p, err := t.sweepPage(ctx, cursor, list)
		if err != nil && ctx.Err() != nil && p.next == "" { // After another error the cursor may be invalid.
			p.next = cursor
		}
		if cursor, mine = p.next, t.resume.advance(p, fromStart, err); err != nil {
			return err
		}
	}
	return nil
}

// begin adds to the work, and reports whether the caller has to do it. Otherwise a running sweep does.
func (r *resume) begin() (cursor string, mine bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.owed += cas.SweepSize; !r.begun {
		r.owed, r.begun = firstSweep, true
	}
	mine = !r.active && r.owed > 0
	r.active = r.active || mine
	return r.cursor, mine
}

// hurry makes the next sweep as long as the first.
func (r *resume) hurry() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.begun = false
}

// advance reports whether the sweep goes on. It ends once it has seen the whole list, and a large page
// counts towards later sweeps.
func (r *resume) advance(p page, fromStart bool, err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, item := range p.items {
		if len(item.Data) > largeItem {
			r.large += len(item.Data)
		}
	}
	if r.large >= heavySweep {
		r.owed, r.large = min(r.owed, cas.SweepSize), 0
	}
	if r.cursor, r.owed = p.next, r.owed-len(p.items); p.next == "" && fromStart {
		r.owed = min(r.owed, 0)
	}
	r.active = err == nil && r.owed > 0
	return r.active
}

// sweepPage deletes one item at a time until that has worked, and then several.
func (t *table) sweepPage(ctx context.Context, cursor string, list lister) (page, error) {
	p, err := run(ctx, &t.sweeps, func() (page, error) { return t.list(ctx, list, cursor) })
	var deletions sync.WaitGroup
	var worked atomic.Bool
	failures := make(chan error, len(p.rows))
	for i := 0; i < len(p.rows) && len(failures) < maxFailures && ctx.Err() == nil; i++ {
		if !t.expired(ctx, p.rows[i]) {
			continue
		}
		t.deleting <- struct{}{}
		deletions.Go(func() {
			defer func() { <-t.deleting }()
			if err := t.delete(ctx, p.items[i]); err != nil {
				failures <- err
			} else {
				worked.Store(true)
			}
		})
		if !worked.Load() {
			deletions.Wait()
		}
	}
	deletions.Wait()
	close(failures)
	return p, cmp.Or(err, <-failures, ctx.Err())
}

// expired reads a name again that was taken, since a list may be less careful about times than a read.
func (t *table) expired(ctx context.Context, row cas.Row) bool {
	idle := func(row cas.Row) bool { return row.Now.Sub(row.IdleFrom()) >= keepIdle }
	if !idle(row) || len(row.Occupants()) == 0 {
		return idle(row)
	}
	again, err := t.Read(ctx, row.Name)
	return err == nil && again.Version == row.Version && idle(again)
}

func (t *table) delete(ctx context.Context, item Item) error {
	_, err := run(ctx, &t.deletions, func() (struct{}, error) { return struct{}{}, t.backend.Delete(ctx, item) })
	return err
}
