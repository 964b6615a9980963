//go:build unix

package timing_test

import (
	"context"
	"fmt"
	"slices"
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
	return leftUnder(t, g, redistest.Unique(t), busy, trouble)
}

// leftUnder is [leftAfter] with a given name of the lock.
func leftUnder(t *testing.T, g *guard.Guard, id string, busy bool, trouble func()) time.Duration {
	t.Helper()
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

func untuned(*redis.FailoverOptions) {}

// tuned sets options that a client does not need, but may have.
func tuned(o *redis.FailoverOptions) {
	o.ReadTimeout, o.DialTimeout, o.MaxConcurrentDials = 2*time.Second, 2*time.Second, 1
}

// longIdle stands for a process that has not asked its Sentinel for 30 minutes, and so has no connection to it.
func longIdle(o *redis.FailoverOptions) { o.ConnMaxIdleTime = 5 * time.Second }

// keepReading makes the program read eight keys at once with rdb, and then five a second for the rest of the test.
func keepReading(t *testing.T, rdb redis.UniversalClient) {
	t.Helper()
	var reads sync.WaitGroup
	t.Cleanup(reads.Wait)
	read := func() { _ = rdb.Get(t.Context(), "page").Err() } // It only has to use the pool.
	for range 8 {
		reads.Go(read)
	}
	reads.Go(func() {
		for tick := time.Tick(200 * time.Millisecond); t.Context().Err() == nil; <-tick {
			reads.Go(read)
		}
	})
}

func TestAHolderOutlastsTroubleWithItsSentinel(t *testing.T) {
	w := redistest.Sentinel(t, 1, 60_000)
	shortRead := func(o *redis.FailoverOptions) { o.ReadTimeout = 2 * time.Second }
	shortDial := func(o *redis.FailoverOptions) { o.DialTimeout = 2 * time.Second }
	oneDial := func(o *redis.FailoverOptions) { o.MaxConcurrentDials = 1 }
	dropped := func(l *redistest.Links, _ *redistest.Proxy) {
		for _, p := range l.All() {
			p.Forget()
		}
	}
	off := func(l *redistest.Links, inUse *redistest.Proxy) { l.SwitchOff(inUse); l.Primary.Reset() }
	offAfterReset := func(l *redistest.Links, inUse *redistest.Proxy) { off(l, inUse); inUse.Reset() }
	frozen := func(l *redistest.Links, inUse *redistest.Proxy) { inUse.Stall(); l.Primary.Reset() }
	frozenAfterReset := func(l *redistest.Links, inUse *redistest.Proxy) { inUse.Reset(); frozen(l, inUse) }

	for name, tc := range map[string]struct {
		options func(*redis.FailoverOptions)
		trouble func(*redistest.Links, *redistest.Proxy)
		margin  time.Duration
	}{
		"defaults, dropped":              {untuned, dropped, 5 * time.Second},
		"defaults, off":                  {untuned, off, 5 * time.Second},
		"defaults, off after a reset":    {untuned, offAfterReset, 5 * time.Second},
		"defaults, frozen":               {untuned, frozen, 5 * time.Second},
		"defaults, frozen after a reset": {untuned, frozenAfterReset, 5 * time.Second},
		"long idle, frozen":              {longIdle, frozen, 5 * time.Second},
		"short ReadTimeout, frozen":      {shortRead, frozen, 5 * time.Second},
		"short DialTimeout, frozen":      {shortDial, frozen, 5 * time.Second},
		"one dial at a time, frozen":     {oneDial, frozen, 5 * time.Second},
		"tuned, dropped":                 {tuned, dropped, 10 * time.Second},
		"tuned, off":                     {tuned, off, 10 * time.Second},
		"tuned, off after a reset":       {tuned, offAfterReset, 10 * time.Second},
		"tuned, frozen":                  {tuned, frozen, 10 * time.Second},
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

// go-redis begins this search itself, and the frozen Sentinel makes it outlast the dials that wait for it.
func TestABusyHolderOutlastsACrashedAndAFrozenSentinel(t *testing.T) {
	w := redistest.Sentinel(t, 1, 60_000)
	for process := range 6 { // The order of the dials varies.
		t.Run(fmt.Sprint(process), func(t *testing.T) {
			t.Parallel()
			links := w.Links(t)
			rdb := links.Client(t, w.Options())
			left := leftAfter(t, newGuard(t, rdb), false, func() {
				inUse := slices.Index(links.Sentinels, links.FirstChoice(t))
				links.Sentinels[(inUse+1)%len(links.Sentinels)].Stall()
				links.Sentinels[inUse].Refuse()
				links.Sentinels[inUse].Reset()
				links.Primary.Reset()
				keepReading(t, rdb)
			})
			assert.Greater(t, left, 5*time.Second)
			assert.LessOrEqual(t, links.Choices(), int64(3), "only the store's own check may expire in the queue, and cost a search")
		})
	}
}

func TestAHolderOutlastsAFreezeOfThePrimaryAndItsSentinel(t *testing.T) {
	plain := func(o *redis.FailoverOptions) redis.UniversalClient { return redis.NewFailoverClient(o) }
	routing := func(o *redis.FailoverOptions) redis.UniversalClient { return redis.NewFailoverClusterClient(o) }
	routingLongIdle := func(o *redis.FailoverOptions) redis.UniversalClient { longIdle(o); return routing(o) }
	withOptions := func(o *redis.FailoverOptions) redis.UniversalClient { tuned(o); return plain(o) }

	for name, tc := range map[string]struct {
		start func(t testing.TB, replicas, downAfter int, args ...string) *redistest.Watch
		open  func(*redis.FailoverOptions) redis.UniversalClient
	}{
		"defaults":                               {redistest.Sentinel, plain},
		"defaults with TLS":                      {redistest.SentinelTLS, plain},
		"tuned":                                  {redistest.Sentinel, withOptions},
		"FailoverClusterClient":                  {redistest.Sentinel, routing},
		"FailoverClusterClient with TLS":         {redistest.SentinelTLS, routing},
		"FailoverClusterClient that has to dial": {redistest.SentinelTLS, routingLongIdle},
	} {
		for _, busy := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, busy %v", name, busy), func(t *testing.T) {
				t.Parallel()
				w := tc.start(t, 1, 8000) // The failover takes about 10 s.
				rdb := tc.open(w.Options())
				t.Cleanup(func() { _ = rdb.Close() })
				if busy {
					keepReading(t, rdb)
				}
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
}

// A near server's first caller sends its request itself, so no worker watches over it.
func TestALoneCallOutlastsTheLossOfItsSentinel(t *testing.T) {
	w := redistest.Sentinel(t, 1, 60_000)
	for wait, options := range map[time.Duration]func(*redis.FailoverOptions){5 * time.Second: tuned, 8 * time.Second: untuned} {
		links, o := w.Links(t), w.Options()
		options(o)
		g := newGuard(t, links.Client(t, o))
		for i := range 10 {
			tryFree(t, g, i)
		}
		links.SwitchOff(links.FirstChoice(t))
		links.Primary.Reset()
		soon(t, func() bool { _, open := links.Primary.Connections(); return open == 0 })
		require.NoError(t, guard.Do(t.Context(), g.Name("x").Wait(wait), nothing))
	}
}
