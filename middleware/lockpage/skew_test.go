package lockpage_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

// The store answers as casstore does when two members, whose clocks differ within the skew, take turns.
func TestClocksThatDifferWithinTheSkewAreNoRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		granted := time.Now()
		store := &known{Store: memstore.New(), holder: guard.State{Name: "a", Holder: "other:1", Token: fence.Token(granted.UnixMicro()), Skew: time.Second}}
		page := lockpage.New(lockpage.Store(store))
		for range 5 {
			observe(page, "a", func() {})
		}
		ctx := page.Begin(t.Context(), guard.Call{Name: "a", At: granted})
		for i := range 7 {
			store.holder.RetryIn = 30*time.Second - time.Since(granted) - time.Duration(i%2)*500*time.Millisecond
			store.holder.Age = time.Since(granted) + 1
			if got := read(t, page, ""); i == 6 {
				assert.NotContains(t, got, "Yes, renewed")
			}
			time.Sleep(2 * time.Second)
		}
		page.End(ctx, guard.Outcome{Name: "a", Result: guard.ResultCanceled})
	})
}
