//go:build race

package stall_test

import "runtime"

// All timers of a bubble share one context of the race detector, and a goroutine that reads from an expired timer
// runs that timer itself. If two do so at once, they corrupt the detector, which crashes the large fleets. On a single
// processor they cannot. The detector still finds races, since it goes by synchronization and not by overlap.
//
// Source: timer.maybeRunChan and timer.unlockAndRun in runtime/time.go of Go 1.26; see https://go.dev/issue/78156.
func init() { runtime.GOMAXPROCS(1) }
