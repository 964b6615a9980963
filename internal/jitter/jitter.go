// Package jitter draws the random part of the engine's pauses. A test can seed it, so that a failure
// in virtual time comes again, or can ask for the worst case.
package jitter

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

type source func(limit time.Duration) time.Duration

var testSource atomic.Pointer[source] // It is nil outside of tests.

// Below returns a random duration from 0 up to limit, which is left out and must be positive.
func Below(limit time.Duration) time.Duration {
	if draw := testSource.Load(); draw != nil {
		return (*draw)(limit)
	}
	return rand.N(limit)
}

// Seed makes the draws of the whole process follow from seed, until restore is called.
func Seed(seed uint64) (restore func()) {
	var mu sync.Mutex
	seeded := rand.New(rand.NewPCG(seed, 0))
	return use(func(limit time.Duration) time.Duration {
		mu.Lock()
		defer mu.Unlock()
		return time.Duration(seeded.Int64N(int64(limit)))
	})
}

// Longest makes each draw of the whole process as long as it can be, until restore is called. Each lease is then
// renewed at the latest moment.
func Longest() (restore func()) {
	return use(func(limit time.Duration) time.Duration { return limit - 1 })
}

func use(s source) (restore func()) {
	before := testSource.Swap(&s)
	return func() { testSource.Store(before) }
}
