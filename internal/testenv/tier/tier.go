// Package tier divides tests between the checks of a commit and those of a release.
//
// The checks of a commit pass -short to go test. Without that flag, as in make release, every test
// runs at its full size and with its exact bounds.
package tier

import (
	"testing"
	"time"
)

// ReleaseOnly skips the test in the checks of a commit, and logs the reason.
func ReleaseOnly(t testing.TB, reason string) {
	t.Helper()
	if testing.Short() {
		t.Skip("make release runs this test, without -short: " + reason)
	}
}

// Bound returns the upper limit for a duration in real time. A busy machine can miss such a limit
// without any fault, so the checks of a commit get a longer one, which only catches a hang.
func Bound(limit time.Duration) time.Duration {
	if testing.Short() {
		return max(3*limit, 10*time.Second)
	}
	return limit
}

// Size returns how many seeds or steps a long random test plays. The race detector makes such a
// test about ten times slower, so under it the checks of a commit play a tenth, rounded up. They
// still play the full number in make test.
func Size[N int | uint64](full N) N {
	if testing.Short() && raceDetector {
		return (full + 9) / 10
	}
	return full
}
