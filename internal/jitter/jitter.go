// Package jitter draws the random part of the engine's pauses. A test can seed it, so that a failure
// in virtual time comes again.
package jitter

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

type source struct {
	mu   sync.Mutex
	rand *rand.Rand
}

var seeded atomic.Pointer[source] // It is nil outside of tests.

// Below returns a random duration from 0 up to limit, which is left out and must be positive.
func Below(limit time.Duration) time.Duration {
	s := seeded.Load()
	if s == nil {
		return rand.N(limit)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Duration(s.rand.Int64N(int64(limit)))
}

// Seed makes the draws of the whole process follow from seed, until restore is called.
func Seed(seed uint64) (restore func()) {
	before := seeded.Swap(&source{rand: rand.New(rand.NewPCG(seed, 0))})
	return func() { seeded.Store(before) }
}
