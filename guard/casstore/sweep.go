package casstore

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/cas"
)

const (
	keepIdle = 10 * time.Minute // Tokens keep rising if the clock is set back by less.

	// firstSweep is how many items the first sweep of a process looks at. A short-lived process makes no
	// other, and has to get past the records of jobs, which stay.
	firstSweep = 16 * cas.SweepSize
	heavyPage  = 256 << 10 // After a page of that many bytes it is no longer than the others.

	maxFailures = 3 // A sweep passes over a few items that it may not delete, but does not try all in vain.
)

// resume is where the next sweep goes on in the list of all items.
type resume struct {
	mu     sync.Mutex
	cursor string
	owed   int // the items that sweeps have yet to look at
	active bool
	begun  bool
}

// Sweep deletes the items that have been idle for keepIdle.
func (t *table) Sweep(ctx context.Context) error {
	if index, ok := t.backend.(Index); ok {
		_, err := t.sweepPage(ctx, "", func(ctx context.Context, _ string) ([]Item, string, error) {
			items, err := index.ListExpired(ctx)
			return items, "", err
		})
		return err
	}
	cursor, mine := t.resume.begin()
	for fromStart := false; mine; {
		fromStart = fromStart || cursor == ""
		p, err := t.sweepPage(ctx, cursor, t.backend.List)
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
	size := 0
	for _, item := range p.items {
		size += len(item.Data)
	}
	if size >= heavyPage {
		r.owed = min(r.owed, cas.SweepSize)
	}
	if r.cursor, r.owed = p.next, r.owed-len(p.items); p.next == "" && fromStart {
		r.owed = min(r.owed, 0)
	}
	r.active = err == nil && r.owed > 0
	return r.active
}

func (t *table) sweepPage(ctx context.Context, cursor string, list lister) (page, error) {
	p, err := run(ctx, &t.sweeps, func() (page, error) { return t.list(ctx, list, cursor) })
	for i, failures := 0, 0; i < len(p.rows) && failures < maxFailures; i++ {
		if !t.expired(ctx, p.rows[i]) {
			continue
		}
		if failed := t.delete(ctx, p.items[i]); failed != nil {
			err, failures = failed, failures+1
		}
	}
	return p, err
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
