package guardtest

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/guard/internal/record"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// limited calls a backend as a store does, so that a call that hangs or panics becomes an error.
func limited[T any](t *testing.T, call func(context.Context) (T, error)) (zero T, _ error) {
	ctx, cancel := storekit.Limit(context.WithoutCancel(t.Context())) // It also serves clean-ups.
	defer cancel()
	var result T
	if err := storekit.Await(ctx, func() (err error) { result, err = call(ctx); return err }); err != nil {
		return zero, err
	}
	return result, nil
}

// client is a backend whose errors end the test.
type client struct {
	t       *testing.T
	backend casstore.Backend
}

func (c client) get(key string) casstore.Item {
	c.t.Helper()
	item, err := limited(c.t, func(ctx context.Context) (casstore.Item, error) { return c.backend.Get(ctx, key) })
	require.NoError(c.t, err, "Get; an absent key is no error")
	item.Key = key
	return item
}

func (c client) tryPut(old casstore.Item, data []byte) (version string, err error) {
	return limited(c.t, func(ctx context.Context) (string, error) {
		return c.backend.Put(ctx, casstore.Item{Key: old.Key, Version: old.Version, Data: data, Native: old.Native})
	})
}

// put returns the new version, or "" after a conflict.
func (c client) put(old casstore.Item, data []byte) string {
	c.t.Helper()
	version, err := c.tryPut(old, data)
	require.NoError(c.t, err, "Put; a conflict is no error")
	return version
}

// replace stores data over the current item, and returns what the same client then reads.
func (c client) replace(key string, data []byte) casstore.Item {
	c.t.Helper()
	version := c.put(c.get(key), data)
	require.NotEmpty(c.t, version, "Put has refused the version that Get has just returned; is that read stale?")
	item := c.get(key)
	require.Equal(c.t, version, item.Version, "Get must return the version of the last Put; is that read stale?")
	return item
}

func (c client) delete(item casstore.Item) {
	c.t.Helper()
	_, err := limited(c.t, func(ctx context.Context) (struct{}, error) { return struct{}{}, c.backend.Delete(ctx, item) })
	require.NoError(c.t, err, "Delete; a conflict is no error")
}

func (c client) now() time.Time {
	c.t.Helper()
	now, err := limited(c.t, c.backend.Now)
	require.NoError(c.t, err, "Now")
	return now.Round(0)
}

// list returns all items by their keys.
func (c client) list() map[string]casstore.Item {
	c.t.Helper()
	items, cursors := map[string]casstore.Item{}, map[string]bool{}
	for cursor := ""; ; {
		var next string
		page, err := limited(c.t, func(ctx context.Context) (page []casstore.Item, err error) {
			page, next, err = c.backend.List(ctx, cursor)
			return page, err
		})
		require.NoError(c.t, err, "List")
		for _, item := range page {
			items[item.Key] = item
		}
		if next == "" {
			return items
		}
		require.False(c.t, cursors[next], "List has returned the cursor %q twice", next)
		cursor, cursors[next] = next, true
	}
}

// sample returns a record of about size bytes that differs from all others. It is a real one, since
// a backend may pass it to [casstore.Describe].
func sample(size int) []byte {
	now := time.Now().UTC()
	value := rand.Text() + strings.Repeat("x", size/4*3)
	data, _ := cas.Encode(&record.Record{ // It has no time that JSON would refuse.
		Name: `guardtest/'é"\`, Updated: now, Saved: record.Saved{Value: record.Blob(value), Until: now, VersionUntil: now},
	})
	return data
}
