package casstore

import (
	"context"
	"crypto/rand"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/guard/internal/probe"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// Check implements [guard.Checker]. It takes, renews and releases a lock, which is several writes.
func (s *Store) Check(ctx context.Context) error { return probe.Run(ctx, s, probe.Options{}).Err() }

// Diagnose implements [guard.Checker]. It also tries List and Delete, which locks can do without.
func (s *Store) Diagnose(ctx context.Context) guard.Findings {
	found := probe.Run(ctx, s, probe.Options{})
	if found.Err() != nil {
		return found
	}
	for _, right := range []struct {
		try     func(context.Context) error
		without string
	}{
		{s.table.tryList, "locks and jobs cannot be listed"},
		{s.table.tryDelete, "idle records cannot be deleted"},
	} {
		limited, cancel := storekit.Limit(ctx)
		if err := storekit.Call("panic", func() error { return right.try(limited) }); err != nil {
			found = append(found, guard.Finding{Topic: "rights", Text: right.without, Advice: err.Error()})
		}
		cancel()
	}
	return found
}

func (t *table) tryList(ctx context.Context) error {
	_, _, err := t.Page(ctx, "")
	return err
}

// tryDelete creates a record of its own and deletes it.
func (t *table) tryDelete(ctx context.Context) error {
	name := "holdfast%check/" + rand.Text()
	row, err := t.Read(ctx, name)
	if err != nil {
		return err
	}
	row.Updated = row.Now
	data, err := cas.Encode(row.Record)
	if err != nil {
		return err
	}
	if _, err = t.Write(ctx, row, data); err != nil {
		return err
	}
	if row, err = t.Read(ctx, name); err != nil {
		return err
	}
	return t.delete(ctx, Item{Key: t.key(name), Version: row.Version, Data: data, Native: row.Object})
}

// Address implements [guard.Checker]. It is that of the Backend, or empty.
func (s *Store) Address() (address string) {
	if b, ok := s.table.backend.(interface{ Address() string }); ok {
		_ = storekit.Call("the backend panicked", func() error { address = b.Address(); return nil })
	}
	return address
}
