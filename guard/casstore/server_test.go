package casstore_test

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/casstore"
)

// server keeps items in memory, and counts the calls of each method.
type server struct {
	mu       sync.Mutex
	items    map[string]casstore.Item
	previous map[string]casstore.Item // as before the last change
	versions int
	changed  chan struct{}
	calls    map[string]int
	step     time.Duration // of the clock
	pageSize int
}

func newServer() *server {
	return &server{
		items: map[string]casstore.Item{}, previous: map[string]casstore.Item{}, changed: make(chan struct{}),
		calls: map[string]int{}, pageSize: 50,
	}
}

func (s *server) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// count returns the calls since the last count.
func (s *server) count() (calls map[string]int) {
	synctest.Wait()
	s.locked(func() { calls, s.calls = s.calls, map[string]int{} })
	return calls
}

func (s *server) size() (n int) {
	synctest.Wait()
	s.locked(func() { n = len(s.items) })
	return n
}

func (s *server) changeLocked(key string, item casstore.Item) {
	if s.previous[key], s.items[key] = s.items[key], item; item.Version == "" {
		delete(s.items, key)
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

// client is a backend with only the five methods.
type client struct {
	*server
	ahead  time.Duration             // of the clock that this client reads
	dated  bool                      // It sets Item.Written.
	before func(method string) error // It may fail, panic or hang.
}

func (c client) do(method string, f func()) error {
	c.locked(func() { c.calls[method]++ })
	if c.before != nil {
		if err := c.before(method); err != nil {
			return err
		}
	}
	c.locked(f)
	return nil
}

func (c client) nowLocked() time.Time { return time.Now().Add(c.step + c.ahead) }

func (c client) Get(_ context.Context, key string) (item casstore.Item, err error) {
	err = c.do("Get", func() { item = c.items[key] })
	return item, err
}

func (c client) Put(_ context.Context, item casstore.Item) (version string, err error) {
	err = c.do("Put", func() {
		if c.items[item.Key].Version != item.Version {
			return
		}
		c.versions++
		if version = strconv.Itoa(c.versions); c.dated {
			item.Written = c.nowLocked()
		}
		item.Version = version
		c.changeLocked(item.Key, item)
	})
	return version, err
}

func (c client) Delete(_ context.Context, item casstore.Item) error {
	return c.do("Delete", func() {
		if c.items[item.Key].Version == item.Version {
			c.changeLocked(item.Key, casstore.Item{})
		}
	})
}

func (c client) List(_ context.Context, cursor string) (items []casstore.Item, next string, err error) {
	err = c.do("List", func() {
		for _, key := range slices.Sorted(maps.Keys(c.items)) {
			if key > cursor && len(items) < c.pageSize {
				items, next = append(items, c.items[key]), key
				c.calls["listed items"]++
			}
		}
	})
	return items, next, err
}

func (c client) Now(context.Context) (now time.Time, err error) {
	err = c.do("Now", func() { now = c.nowLocked() })
	return now, err
}

// delay makes each call take d.
func delay(d time.Duration) func(method string) error {
	return func(string) error {
		time.Sleep(d)
		return nil
	}
}

// replica also watches, and peeks at what a key had before its last change.
type replica struct{ client }

func (c replica) Peek(_ context.Context, key string) (item casstore.Item, err error) {
	err = c.do("Peek", func() { item = c.previous[key] })
	return item, err
}

func (c replica) Watch(ctx context.Context, key string, each func(casstore.Item)) error {
	for ctx.Err() == nil {
		var item casstore.Item
		var changed chan struct{}
		if err := c.do("Watch", func() { item, changed = c.items[key], c.changed }); err != nil {
			return err
		}
		each(item)
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

// bubble lets the last requests of a test end in virtual time.
func bubble(t *testing.T, test func(*testing.T, *server)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) })
		test(t, newServer())
	})
}

func open(t *testing.T, b casstore.Backend, opts ...casstore.Option) *casstore.Store {
	store, err := casstore.New(b, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, store.Close()) })
	return store
}

func newGuard(t *testing.T, store guard.Store, opts ...guard.Option) *guard.Guard {
	locks, err := guard.New(store, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = locks.Close(context.Background()) })
	return locks
}

const ttl = 10 * time.Second

func try(t *testing.T, store guard.Store, name string) (guard.Lease, error) {
	return store.Acquire(t.Context(), guard.Request{Name: name, Owner: rand.Text()[:22], TTL: ttl, Label: "tester"})
}

func acquire(t *testing.T, store guard.Store, name string) guard.Lease {
	t.Helper()
	l, err := try(t, store, name)
	require.NoError(t, err)
	return l
}

func refused(t *testing.T, store guard.Store, name string) *guard.HeldError {
	t.Helper()
	_, err := try(t, store, name)
	var held *guard.HeldError
	require.ErrorAs(t, err, &held)
	return held
}

// use takes and releases a name.
func use(t *testing.T, store guard.Store, name string) guard.Lease {
	t.Helper()
	l := acquire(t, store, name)
	require.NoError(t, store.Release(t.Context(), l))
	synctest.Wait() // A sweep may follow.
	return l
}

func nothing(context.Context) error { return nil }
