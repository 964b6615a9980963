package casstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/guard/internal/record"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// table is the [cas.Backend]. It turns items into rows.
type table struct {
	backend Backend
	key     func(name string) string
	skew    time.Duration

	reads, creations, updates, lists, jobLists, sweeps, deletions, watches operation

	clock  clock
	resume resume
}

// broken reports an answer that the contract of [Backend] rules out.
func broken(what string) error {
	return fmt.Errorf("%w: casstore: %s; test the backend with guardtest.Backend", guard.ErrUnsupported, what)
}

func (t *table) Read(ctx context.Context, name string) (cas.Row, error) {
	return run(ctx, &t.reads, func() (cas.Row, error) { return t.read(ctx, name) })
}

func (t *table) read(ctx context.Context, name string) (cas.Row, error) {
	row, item, err := t.fetch(ctx, name, t.backend.Get)
	if err != nil {
		return row, err
	}
	now, err := t.timeOf(ctx, item)
	return dated(row, item, now), err
}

// Peek estimates the time of a free row if the server dates its writes. The new lease then counts from its
// own write, and its token is above the time of the previous one, so a wrong estimate breaks no guarantee.
// The same goes for an absent row, since a creation grants nothing.
func (t *table) Peek(ctx context.Context, name string) (cas.Row, error) {
	return run(ctx, &t.reads, func() (cas.Row, error) {
		get, timeOf := t.backend.Get, t.timeOf
		peeker, stale := t.backend.(Peeker)
		if stale {
			get = peeker.Peek
		}
		row, item, err := t.fetch(ctx, name, get)
		free := err == nil && len(row.Occupants()) == 0 && item.Foreign == nil && row.Saved == record.Saved{}
		switch {
		case free && (item.Version == "" || !item.Written.IsZero()):
			timeOf = t.roughTimeOf
		case !free && stale && (err == nil || row.Record != nil): // Only a fresh item can refuse a request.
			return t.read(ctx, name)
		case err != nil:
			return row, err
		}
		now, err := timeOf(ctx, item)
		return dated(row, item, now), err
	})
}

// fetch returns a row without its time.
func (t *table) fetch(ctx context.Context, name string, get func(context.Context, string) (Item, error)) (cas.Row, Item, error) {
	item, err := get(ctx, t.key(name))
	switch {
	case err != nil:
		return cas.Row{}, item, err
	case item.Version == "" && len(item.Data) > 0:
		return cas.Row{}, item, broken("an item has data but no version")
	}
	row, err := decode(item, name)
	row.Name = name // Somebody may have copied the item from another key.
	return row, item, err
}

// decode returns the row of an item, without its time. After an error the row shows a foreign holder.
func decode(item Item, name string) (row cas.Row, err error) {
	if item.Version == "" {
		item.Data = nil
	}
	row = cas.Row{Version: item.Version, Object: item.Native}
	row.Record, err = cas.Decode(name, item.Data, time.Time{})
	return row, err
}

// dated completes a row with the server's time, and puts the end of its lease or cool-down on that clock.
func dated(row cas.Row, item Item, now time.Time) cas.Row {
	row.Now = now
	switch f := item.Foreign; {
	case f != nil:
		row.Holders, row.CoolDown, row.Value, row.Updated = nil, nil, "", now
		if f.Holder != "" || !f.Until.IsZero() {
			row.Holders = []*record.Holder{{Foreign: true, Party: record.Party{Label: f.Holder, Until: f.Until}}}
		}
	case !item.Written.IsZero():
		for _, h := range row.Occupants() {
			h.Until = item.Written.Add(h.Until.Sub(row.Updated)).Round(0).UTC()
		}
	}
	return row
}

func (t *table) Write(ctx context.Context, row cas.Row, data []byte) (string, error) {
	op := &t.updates
	if row.Version == "" { // It may need a right of its own.
		op = &t.creations
	}
	version, err := run(ctx, op, func() (string, error) {
		return t.backend.Put(ctx, Item{Key: t.key(row.Name), Version: row.Version, Data: data, Native: row.Object})
	})
	if errors.Is(err, ErrFull) {
		t.resume.hurry()
	}
	return version, err
}

// watchedTable is the [cas.Watcher].
type watchedTable struct {
	*table
	watcher Watcher
}

// Watch accepts an estimate of the time, since a waiter only decides when to ask again.
func (t watchedTable) Watch(ctx context.Context, name string, each func(cas.Row)) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	return storekit.Await(ctx, func() error {
		return t.watcher.Watch(ctx, t.key(name), func(item Item) {
			row, damaged := decode(item, name)
			limited, cancel := storekit.Limit(ctx)
			defer cancel()
			now, err := run(limited, &t.watches, func() (time.Time, error) { return t.roughTimeOf(limited, item) })
			if err = cmp.Or(damaged, err); err != nil {
				stop(err)
			} else if ctx.Err() == nil {
				each(dated(row, item, now))
			}
		})
	})
}
