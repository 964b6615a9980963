package storekit

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// Expiring is a map that forgets its entries. It runs no timer: new entries remove the expired ones.
// While it is empty, a lookup costs one atomic read. The zero value is ready, and all methods may be
// called concurrently.
type Expiring[V any] struct {
	size atomic.Int64

	mu      sync.Mutex
	entries map[string]entry[V]
	pruneAt int
}

type entry[V any] struct {
	value V
	until time.Time
}

// Put stores a value for at least d.
func (m *Expiring[V]) Put(key string, value V, d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if m.entries == nil {
		m.entries = map[string]entry[V]{}
	}
	if len(m.entries) >= m.pruneAt { // Doubling keeps the cost for each entry constant.
		maps.DeleteFunc(m.entries, func(_ string, e entry[V]) bool { return now.After(e.until) })
		m.pruneAt = 2*len(m.entries) + 64
	}
	m.entries[key] = entry[V]{value, now.Add(d)}
	m.size.Store(int64(len(m.entries)))
}

// Get returns the value of a key, and whether it is still within its time. It returns an expired value
// too, until that is removed.
func (m *Expiring[V]) Get(key string) (value V, fresh bool) {
	if m.size.Load() == 0 {
		return value, false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	e, ok := m.entries[key]
	return e.value, ok && time.Now().Before(e.until)
}

// Has reports whether a key is within its time.
func (m *Expiring[V]) Has(key string) bool {
	_, fresh := m.Get(key)
	return fresh
}

// Delete removes a key.
func (m *Expiring[V]) Delete(key string) {
	if m.size.Load() == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.entries, key)
	m.size.Store(int64(len(m.entries)))
}
