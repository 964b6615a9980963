package lockpage_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/lockpage"
)

// A call that gives up says nothing about the holder, so it must not outdate the store's answer.
func TestAStuckHolderStaysAliveWhileWaitersGiveUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		page := lockpage.New(lockpage.Store(store))
		here, err := guard.New(store, guard.Observe(page), guard.Wait(5*time.Second))
		require.NoError(t, err)
		there, err := guard.New(store, guard.Label("other"))
		require.NoError(t, err)
		learn(t, here.Name("a"), 10*time.Millisecond)
		stuck, err := guard.Acquire(t.Context(), there.Name("a"))
		require.NoError(t, err)

		for second := range 40 {
			go func() { _ = guard.Do(t.Context(), here.Name("a"), func(context.Context) error { return nil }) }()
			time.Sleep(time.Second / 2)
			if text := read(t, page, ""); second >= 20 {
				assert.Contains(t, text, "Yes, renewed", "after %d s", second)
			}
			time.Sleep(time.Second / 2)
		}
		require.NoError(t, stuck.Release())
	})
}
