package casstore

import (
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

	reads, creations, updates, lists, jobLists, sweeps, deletions, watches, watchTimes operation

	refusals storekit.Expiring[refusal] // by key
	clock    clock
	resume   resume
	pause    sweepPause
	deleting chan struct{} // It has one element for each item that a sweep is deleting.
}

// broken reports an answer that the contract of [Backend] rules out.
func broken(what string) error {
	return fmt.Errorf("%w: casstore: %s; test the backend with guardtest.Backend", guard.ErrUnsupported, what)
}

func (t *table) Read(ctx context.Context, name string) (cas.Row, error) {
	return run(ctx, &t.reads, func() (cas.Row, error) { return t.read(ctx, name) })
}

func (t *table) read(ctx context.Context, name string) (cas.Row, error) {
	row, item, err := t.fetch(ctx, name, t.get)
	if err != nil {
		return row, err
	}
	now, err := t.timeOf(ctx, item)
	return t.dated(row, item, now), err
}

// Peek estimates the time of a free row if the server dates its writes. The new lease then counts from its
// own write at the earliest, and its token is above the time of the previous one. So a wrong estimate
// breaks no guarantee. The same goes for an absent row, since a creation grants nothing.
func (t *table) Peek(ctx context.Context, name string) (cas.Row, error) {
	return run(ctx, &t.reads, func() (cas.Row, error) {
		get, timeOf := t.backend.Get, t.timeOf
		peeker, stale := t.backend.(Peeker)
		if stale {
			get = peeker.Peek
		}
		row, item, err := t.fetch(ctx, name, get)
		if row.Stale = stale; stale {
			item.Now = time.Time{}
		}
		free := err == nil && len(row.Occupants()) == 0 && !item.Foreign && row.Saved == record.Saved{}
		switch {
		case free && (item.Version == "" || !item.Written.IsZero()):
			timeOf = t.roughTimeOf
		case !free && stale && (err == nil || row.Record != nil): // Only a fresh item can refuse a request.
			return t.read(ctx, name)
		case err != nil:
			return row, err
		}
		now, err := timeOf(ctx, item)
		return t.dated(row, item, now), err
	})
}

// fetch returns a row without its time.
func (t *table) fetch(ctx context.Context, name string, get func(context.Context, string) (Item, error)) (cas.Row, Item, error) {
	key := t.key(name)
	item, err := get(ctx, key)
	switch item.Key = key; {
	case err != nil:
		return cas.Row{}, item, err
	case item.Version == "" && len(item.Data) > 0:
		return cas.Row{}, item, broken("an item has data but no version")
	}
	row, err := decode(item, name)
	if err != nil {
		return row, item, fmt.Errorf("%w; its key is %s", err, key)
	}
	row.Name = name // Somebody may have copied the item from another key.
	return row, item, nil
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

// dated completes a row with the server's time, and adds the margin for the skew to its lease. The margin is
// not stored, so processes with different settings agree on when a lease ends.
func (t *table) dated(row cas.Row, item Item, now time.Time) cas.Row {
	if row.Now = now; item.Foreign {
		row.Holders, row.CoolDown, row.Value, row.Updated = nil, nil, "", now
		if !item.Until.IsZero() {
			row.Holders = []*record.Holder{{Foreign: true, Label: item.Holder}}
		}
	}
	for _, h := range row.Occupants() {
		switch {
		case !item.Until.IsZero():
			h.Until = item.Until.Round(0).UTC()
		case h != row.CoolDown && h.Since.Equal(row.Updated) && item.Written.After(row.Updated): // The grant's time may be an estimate.
			h.Until = h.Until.Add(item.Written.Sub(row.Updated))
		}
		if h != row.CoolDown {
			h.Until = h.Until.Add(t.skew)
		}
	}
	return row
}

func (t *table) Write(ctx context.Context, row cas.Row, data []byte) (version string, err error) {
	if t.skew > 0 && len(row.Holders) > 0 {
		stored, holder := *row.Record, *row.Holders[0]
		holder.Until, stored.Holders = holder.Until.Add(-t.skew), []*record.Holder{&holder}
		if data, err = cas.Encode(&stored); err != nil {
			return "", err
		}
	}
	op := &t.updates
	if row.Version == "" { // It may need a right of its own.
		op = &t.creations
	}
	version, err = run(ctx, op, func() (string, error) {
		item := Item{Key: t.key(row.Name), Version: row.Version, Data: data, Native: row.Object}
		return t.put(ctx, item, row.Version != "" && len(row.Holders) == 0)
	})
	if errors.Is(err, ErrFull) {
		t.resume.hurry()
		t.pause.reset() // No new name can be taken until a sweep has made room.
	}
	return version, err
}
