// Package draw has the draws that all random plays and histories are made of.
package draw

import (
	"math"
	"math/rand/v2"
	"time"
)

// Chance is true once in n draws.
func Chance(r *rand.Rand, n int) bool { return r.IntN(n) == 0 }

// Pick draws one of list.
func Pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

// Between draws a duration, any as often as any other.
func Between(r *rand.Rand, from, to time.Duration) time.Duration {
	return from + time.Duration(r.Int64N(int64(to-from)))
}

// Spread draws a duration, short ones as often as long ones: as many lie between
// 1 s and 10 s as between 10 s and 100 s.
func Spread(r *rand.Rand, from, to time.Duration) time.Duration {
	return time.Duration(float64(from) * math.Pow(float64(to)/float64(from), r.Float64()))
}
