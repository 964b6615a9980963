//go:build !race

package cas_test

import (
	"testing"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// The race detector would make this test take over ten minutes. The tests of a hundred processes run with it.
func TestAThousandProcessesThatWantALockOnceAreAllServed(t *testing.T) {
	tier.ReleaseOnly(t, "it takes a minute")
	onTable(t, func(f fleet) {
		f.table.slowDown(5 * time.Millisecond)
		f.serveOnce(1000, 2*time.Minute)
	})
}
