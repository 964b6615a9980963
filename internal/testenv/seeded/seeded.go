// Package seeded gives tests random numbers that are the same in every run.
//
// Set HOLDFAST_TEST_SEED to a number to explore other inputs. The seed does not
// decide how goroutines are scheduled, nor the library's own jitter.
package seeded

import (
	"cmp"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"time"
)

// Seed returns HOLDFAST_TEST_SEED, or 1 if that is not set. It panics if the
// variable is not a number.
func Seed() uint64 {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("HOLDFAST_TEST_SEED"), "1"), 10, 64)
	if err != nil {
		panic("seeded: HOLDFAST_TEST_SEED: " + err.Error())
	}
	return seed
}

// Rand is a generator that the goroutines of one test may share.
type Rand struct{ *rand.Rand }

// New returns a generator that starts from [Seed].
func New() Rand { return Rand{rand.New(&source{pcg: rand.NewPCG(Seed(), 0)})} }

// Duration returns a duration that is at least 0 and less than limit.
func (r Rand) Duration(limit time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(limit)))
}

type source struct {
	mu  sync.Mutex
	pcg *rand.PCG
}

func (s *source) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pcg.Uint64()
}
