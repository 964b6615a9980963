//go:build unix

package timing_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// leftAfter takes a lock with the default TTL, and begins the trouble just before its first renewal. It returns the
// time that the lease had left when it was renewed. A busy process makes ten other calls a second meanwhile.
func leftAfter(t *testing.T, g *guard.Guard, busy bool, trouble func()) time.Duration {
	t.Helper()
	id := redistest.Unique(t)
	l, err := guard.Acquire(t.Context(), g.Name(id))
	require.NoError(t, err)
	end := l.Until()
	time.Sleep(time.Until(end) - 21*time.Second)
	require.Equal(t, end, l.Until(), "the trouble comes too late")
	trouble()

	var calls sync.WaitGroup
	defer calls.Wait()
	for i := 0; l.Until().Equal(end) && l.Context().Err() == nil; i++ {
		if busy {
			calls.Go(func() { _ = guard.Do(t.Context(), g.Name(id, fmt.Sprint(i)).Wait(5*time.Second), nothing) })
		}
		time.Sleep(100 * time.Millisecond)
	}
	left := time.Until(end)
	require.NoError(t, context.Cause(l.Context()))
	require.NoError(t, l.Release())
	t.Logf("%.1f s left", left.Seconds())
	return left
}

func TestAHolderOutlastsTroubleWithItsSentinel(t *testing.T) {
	w := redistest.Sentinel(t, 1, 60_000)
	defaults := func(*redis.FailoverOptions) {}
	dropped := func(l *redistest.Links, _ *redistest.Proxy) {
		for _, p := range l.All() {
			p.Forget()
		}
	}
	off := func(l *redistest.Links, inUse *redistest.Proxy) { l.SwitchOff(inUse); l.Primary.Reset() }
	offAfterReset := func(l *redistest.Links, inUse *redistest.Proxy) { off(l, inUse); inUse.Reset() }
	frozen := func(l *redistest.Links, inUse *redistest.Proxy) { inUse.Stall(); l.Primary.Reset() }

	for name, tc := range map[string]struct {
		options func(*redis.FailoverOptions)
		trouble func(*redistest.Links, *redistest.Proxy)
		margin  time.Duration
	}{
		"defaults, dropped":           {defaults, dropped, 5 * time.Second},
		"defaults, off":               {defaults, off, 5 * time.Second},
		"defaults, off after a reset": {defaults, offAfterReset, 5 * time.Second},
		"manual, dropped":             {redistest.AsInTheManual, dropped, 10 * time.Second},
		"manual, off":                 {redistest.AsInTheManual, off, 10 * time.Second},
		"manual, off after a reset":   {redistest.AsInTheManual, offAfterReset, 10 * time.Second},
		"manual, frozen":              {redistest.AsInTheManual, frozen, 10 * time.Second},
	} {
		for _, busy := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, busy %v", name, busy), func(t *testing.T) {
				t.Parallel()
				links, o := w.Links(t), w.Options()
				tc.options(o)
				rdb := links.Client(t, o)
				redistest.FillPools(t, rdb, 16)
				inUse := links.FirstChoice(t)
				links.FillSentinelPool(t, rdb)
				assert.Greater(t, leftAfter(t, newGuard(t, rdb), busy, func() { tc.trouble(links, inUse) }), tc.margin)
			})
		}
	}
}

func TestAHolderOutlastsAFreezeOfThePrimaryAndItsSentinel(t *testing.T) {
	for _, busy := range []bool{false, true} {
		t.Run(fmt.Sprint("busy ", busy), func(t *testing.T) {
			t.Parallel()
			w := redistest.Sentinel(t, 1, 8000) // The failover takes about 10 s.
			o := w.Options()
			redistest.AsInTheManual(o)
			rdb := redis.NewFailoverClient(o)
			t.Cleanup(func() { _ = rdb.Close() })
			var failover sync.WaitGroup
			defer failover.Wait()
			left := leftAfter(t, newGuard(t, rdb), busy, func() {
				observer := w.FreezeSentinelInUse(t)
				w.Servers[0].Freeze()
				failover.Go(func() {
					promoted := func() bool { return w.Current(observer) == w.Servers[1] }
					began := time.Now()
					assert.Eventually(t, promoted, time.Minute, 50*time.Millisecond)
					t.Logf("the failover took %.1f s", time.Since(began).Seconds())
				})
			})
			assert.Greater(t, left, 5*time.Second)
		})
	}
}

// A near server's first caller sends its request itself, so no worker watches over it.
func TestALoneCallOutlastsTheLossOfItsSentinel(t *testing.T) {
	w := redistest.Sentinel(t, 1, 60_000)
	links, o := w.Links(t), w.Options()
	redistest.AsInTheManual(o)
	g := newGuard(t, links.Client(t, o))
	for i := range 10 {
		tryFree(t, g, i)
	}
	links.SwitchOff(links.FirstChoice(t))
	links.Primary.Reset()
	soon(t, func() bool { _, open := links.Primary.Connections(); return open == 0 })
	require.NoError(t, guard.Do(t.Context(), g.Name("x").Wait(5*time.Second), nothing))
}
