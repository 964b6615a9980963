package zkstore_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/zookeeper"
)

// BenchmarkFreeLock compares guard.Do with Lock and Unlock of zk.NewLock, on one connection. The two take turns,
// and the figure is the median of the ratios of neighboring turns. An iteration is one turn of each.
func BenchmarkFreeLock(b *testing.B) {
	const target = 1.5
	server := proc.Use(b, zookeeper.Spec()) // Unlike the shared one, it syncs each write to disk.
	for _, shape := range []struct {
		name     string
		callers  int
		newNames bool
	}{{"one name", 1, false}, {"new names", 1, true}, {"10 callers", 10, false}, {"100 callers", 100, false}} {
		b.Run(shape.name, func(b *testing.B) {
			conn := connect(b, server.Addr())
			locks, recipes := newGuard(b, newStore(b, conn, newRoot(b, conn, open), open)), newRoot(b, conn, open)
			ours := func(name string) error { return guard.Do(b.Context(), locks.Name(name), nothing) }
			theirs := func(name string) error {
				lock := zk.NewLock(conn, recipes+"/"+name, open)
				if err := lock.Lock(); err != nil {
					return err
				}
				return lock.Unlock()
			}
			var turns int
			turn := func(lock func(name string) error) time.Duration {
				rounds := max(20/shape.callers, 4) // The ratio of one turn varies widely, so the median needs many.
				turns++
				start := time.Now()
				var callers sync.WaitGroup
				for caller := range shape.callers {
					callers.Go(func() {
						for round := range rounds {
							name := fmt.Sprint(caller)
							if shape.newNames {
								name = fmt.Sprint(turns, "-", round)
							}
							assert.NoError(b, lock(name))
						}
					})
				}
				callers.Wait()
				return time.Since(start) / time.Duration(rounds)
			}
			for start := time.Now(); time.Since(start) < 2*time.Second; { // The server compiles its code.
				turn(ours)
				turn(theirs)
			}
			var ratios, micros []float64
			for b.Loop() {
				took := turn(ours)
				ratios, micros = append(ratios, float64(took)/float64(turn(theirs))), append(micros, float64(took.Microseconds()))
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(micros), "µs/lock")
			b.ReportMetric(median(ratios), "×recipe")
			if ratio := median(ratios); ratio > target {
				b.Errorf("a free lock takes %.2f times as long as with the recipe, want at most %.1f", ratio, target)
			}
		})
	}
}

func median(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}
