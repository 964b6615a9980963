package guardtest

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
)

// BackendConfig says which backend is tested.
type BackendConfig struct {
	// New returns another client of the same server on each call, as one more process has it. It may be
	// called concurrently. With a cluster, connect the clients to its members in turn: only then can the
	// suite see a stale member, or clocks that differ.
	New func(t *testing.T) casstore.Backend
	// Skew is what the backend's users pass to [casstore.Skew].
	Skew time.Duration
	// Late is added to each bound in time, for a slow server or a busy machine.
	Late time.Duration
}

// Backend tests a [casstore.Backend] on its server, in about 40 s if that is nearby. It first calls
// the backend's own methods. If they are right, it runs [Run], [Verbs] and [Fleet] on a store made of it.
//
// It writes only random keys and deletes them afterwards, but the store also deletes other idle records
// as it always does. It cannot tell whether confirmed writes survive a crash, or whether Now returns
// the client's time.
func Backend(t *testing.T, c BackendConfig) {
	require.NotNil(t, c.New, "BackendConfig.New is required")
	keys := &keySpace{salt: rand.Text(), used: map[string]bool{}}
	janitor := c.New(t)
	t.Cleanup(func() { keys.clean(t, janitor) })
	exact := true
	if !t.Run("methods", func(t *testing.T) { backendMethods(t, c, keys, &exact) }) {
		return
	}
	open := func(t *testing.T, b casstore.Backend) guard.Store {
		store, err := casstore.New(b, casstore.Skew(c.Skew), casstore.Keys(keys.of))
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, store.Close()) })
		return store
	}
	join := func(t *testing.T) guard.Store { return open(t, c.New(t)) }
	if !exact {
		t.Log("the clock is within its skew, but the contract and the verbs measure cool-downs more exactly, so they use this machine's")
		join = func(t *testing.T) guard.Store { return open(t, localClock{c.New(t)}) }
	}
	config := Config{
		New: join, Join: func(t *testing.T, _ guard.Store) guard.Store { return join(t) },
		NoQueue: true, NoPlaces: true, NoNode: true, Late: c.Skew + c.Late,
	}
	t.Run("check", func(t *testing.T) {
		for _, f := range join(t).(guard.Checker).Diagnose(t.Context()) {
			assert.NoError(t, f.Err, f.Text)
			assert.Empty(t, f.Advice, f.Text)
		}
	})
	t.Run("contract", func(t *testing.T) { Run(t, config) })
	// Verbs opens about a hundred stores, and each lists all items in its first sweep. Renewals would wait for those reads.
	keys.clean(t, janitor)
	t.Run("verbs", func(t *testing.T) { Verbs(t, config) })
	t.Run("fleet", func(t *testing.T) { Fleet(t, time.Second, func(t *testing.T) guard.Store { return open(t, c.New(t)) }) })
}

// localClock replaces all times of a backend.
type localClock struct{ casstore.Backend }

func (localClock) Now(context.Context) (time.Time, error) { return time.Now(), nil }

func (b localClock) Get(ctx context.Context, key string) (casstore.Item, error) {
	item, err := b.Backend.Get(ctx, key)
	return undated(item), err
}

func (b localClock) List(ctx context.Context, cursor string) ([]casstore.Item, string, error) {
	items, next, err := b.Backend.List(ctx, cursor)
	for i := range items {
		items[i] = undated(items[i])
	}
	return items, next, err
}

func undated(item casstore.Item) casstore.Item {
	return casstore.Item{Key: item.Key, Version: item.Version, Data: item.Data, Native: item.Native}
}

// keySpace makes keys in the default form that no other run of the suite uses.
type keySpace struct {
	salt string

	mu   sync.Mutex
	used map[string]bool
}

func (k *keySpace) of(name string) string {
	key := fmt.Sprintf("%.20x", sha256.Sum256([]byte(k.salt+name)))
	k.mu.Lock()
	defer k.mu.Unlock()
	k.used[key] = true
	return key
}

func (k *keySpace) clean(t *testing.T, b casstore.Backend) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for key := range k.used {
		item, err := limited(t, func(ctx context.Context) (casstore.Item, error) { return b.Get(ctx, key) })
		if item.Key = key; err == nil && item.Version != "" {
			_, err = limited(t, func(ctx context.Context) (struct{}, error) { return struct{}{}, b.Delete(ctx, item) })
		}
		if err != nil {
			t.Logf("keys of the suite stay on the server: %v", err)
			return
		}
		delete(k.used, key)
	}
}
