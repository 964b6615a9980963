package mysqlstore_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

func TestASlowReaderEntersAmongReadersThatComeAndGo(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		link, dsn := d.proxy(t)
		slow := lockOn(t, dsn, guard.Shared())
		require.NoError(t, guard.Do(t.Context(), slow, nothing))
		link.Delay(50*time.Millisecond, 50*time.Millisecond)
		ctx, stop := context.WithCancel(t.Context())
		var readers sync.WaitGroup
		defer readers.Wait()
		defer stop()
		for range 8 {
			name := lockOn(t, d.dsn, guard.Shared())
			readers.Go(func() {
				for ctx.Err() == nil {
					err := guard.Do(ctx, name, func(context.Context) error { time.Sleep(20 * time.Millisecond); return nil })
					assert.True(t, err == nil || ctx.Err() != nil, err)
				}
			})
		}
		for range 3 {
			assert.NoError(t, guard.Do(t.Context(), slow.Wait(20*time.Second), nothing))
		}
	})
}

func TestASlowReaderEntersAmongReadersThatOnlyRenew(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		const readers, ttl = 16, 6 * time.Second
		link, dsn := d.proxy(t)
		slow := lockOn(t, dsn, guard.Shared()).Wait(20 * time.Second)
		link.Delay(150*time.Millisecond, 150*time.Millisecond)
		require.NoError(t, guard.Do(t.Context(), slow, nothing), "without rivals")
		spread := time.NewTicker(ttl / 3 / readers)
		defer spread.Stop()
		for range readers {
			<-spread.C
			lock, err := guard.Acquire(t.Context(), lockOn(t, d.dsn, guard.Shared(), guard.TTL(ttl)))
			require.NoError(t, err)
			defer func() { assert.NoError(t, lock.Release()) }()
		}
		assert.NoError(t, guard.Do(t.Context(), slow, nothing))
	})
}
