package casstore

import (
	"cmp"
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/cas"
)

type lister func(ctx context.Context, cursor string) ([]Item, string, error)

// page is what a lister has returned. Each row belongs to the item at the same index.
type page struct {
	items []Item
	rows  []cas.Row
	next  string
}

func (t *table) Page(ctx context.Context, cursor string) (rows []cas.Row, next string, err error) {
	p, err := run(ctx, &t.lists, func() (page, error) { return t.list(ctx, t.backend.List, cursor) })
	return p.rows, p.next, err
}

func (t *table) JobPage(ctx context.Context, cursor string) (rows []cas.Row, next string, err error) {
	index, ok := t.backend.(Index)
	if !ok {
		return t.Page(ctx, cursor)
	}
	p, err := run(ctx, &t.jobLists, func() (page, error) { return t.list(ctx, index.ListJobs, cursor) })
	return p.rows, p.next, err
}

// list asks for the time once for a page. An item that is no record of its key is listed under that key.
func (t *table) list(ctx context.Context, list lister, cursor string) (p page, err error) {
	if p.items, p.next, err = list(ctx, cursor); err != nil {
		return page{}, err
	}
	if p.next != "" && p.next == cursor {
		return page{}, broken("List has returned the cursor that it was given")
	}
	var now time.Time
	for _, item := range p.items {
		if item.Key == "" {
			return page{}, broken("List has returned an item without a key")
		}
		if item.Now.IsZero() && now.IsZero() {
			if now, err = t.now(ctx); err != nil {
				return page{}, err
			}
		}
		at := notBefore(cmp.Or(item.Now, now), item.Written)
		row, err := decode(item, item.Key)
		if err != nil { // It shows as taken, and so is never deleted.
			item.Foreign, item.Holder, item.Until = true, "", at.Add(1)
		} else if t.key(row.Name) != item.Key {
			row.Name = item.Key
		}
		p.rows = append(p.rows, t.dated(row, item, at))
	}
	return p, nil
}
