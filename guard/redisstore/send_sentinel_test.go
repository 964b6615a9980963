package redisstore_test

import (
	"context"
	"net"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// watchedClient reaches all servers through links.
type watchedClient struct {
	*redistest.Links

	rdb   *redis.Client
	guard *guard.Guard
}

func newWatchedClient(t *testing.T, w *redistest.Watch, edit ...func(*redis.FailoverOptions)) watchedClient {
	t.Helper()
	links, o := w.Links(t), w.Options()
	for _, f := range edit {
		f(o)
	}
	rdb := links.Client(t, o)
	return watchedClient{links, rdb, guardOn(t, newStore(t, rdb))}
}

// shortTimeouts makes the store judge a Sentinel after 1.8 s.
func shortTimeouts(o *redis.FailoverOptions) {
	o.ReadTimeout, o.DialTimeout = 2*time.Second, 2*time.Second
}

// connect returns the link to the Sentinel in use.
func (c watchedClient) connect(t *testing.T) *redistest.Proxy {
	t.Helper()
	require.NoError(t, c.lock(t))
	return c.FirstChoice(t)
}

func (c watchedClient) lock(t *testing.T) error {
	t.Helper()
	return guard.Do(t.Context(), c.guard.Name(newOwner()).Wait(25*time.Second), nothing)
}

func TestASilentSentinelIsReplaced(t *testing.T) {
	t.Parallel()
	w := redistest.Sentinel(t, 1, 60_000)
	for name, silence := range map[string]func(watchedClient, *redistest.Proxy){
		"frozen":  func(_ watchedClient, inUse *redistest.Proxy) { inUse.Stall() },
		"off":     watchedClient.SwitchOff,
		"dropped": func(_ watchedClient, inUse *redistest.Proxy) { inUse.Forget() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newWatchedClient(t, w)
			inUse := c.connect(t)
			c.FillSentinelPool(t, c.rdb)
			silence(c, inUse)
			c.Primary.Forget()
			require.NoError(t, c.lock(t))
			eventually(t, "a new subscription", func() bool { return c.Choices() > 1 })
		})
	}
}

// go-redis discards a new Sentinel if a dial has run out of time while it waited for the search.
func TestTheProgramsOwnDialsDoNotDiscardTheNewSentinel(t *testing.T) {
	t.Parallel()
	c := newWatchedClient(t, redistest.Sentinel(t, 1, 60_000), shortTimeouts)
	c.connect(t).Stall()
	c.Primary.Forget()
	locked := make(chan error, 1)
	go func() { locked <- c.lock(t) }()

	var reads sync.WaitGroup
	for tick := time.Tick(200 * time.Millisecond); len(locked) == 0 && c.Choices() < 3; <-tick {
		reads.Go(func() { _ = c.rdb.Get(t.Context(), "page").Err() }) // It only has to dial.
	}
	require.NoError(t, <-locked)
	reads.Wait()
	assert.EqualValues(t, 2, c.Choices())
}

func TestTheProgramLearnsOfSilentSentinelsAfterOneRoundOfDials(t *testing.T) {
	t.Parallel()
	c := newWatchedClient(t, redistest.Sentinel(t, 1, 60_000), func(o *redis.FailoverOptions) {
		o.DialTimeout, o.DialerRetries = 200*time.Millisecond, 1
	})
	for _, p := range c.Sentinels {
		p.Stall()
	}
	var dials dialCounter
	c.rdb.AddHook(&dials)
	require.Error(t, c.rdb.Ping(t.Context()).Err())
	assert.EqualValues(t, 1, dials.Load())
}

// dialCounter is a hook.
type dialCounter struct{ atomic.Int32 }

func (*dialCounter) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (*dialCounter) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (c *dialCounter) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		c.Add(1)
		return next(ctx, network, addr)
	}
}

// A handshake without a limit would keep its slot of the pool.
func TestADialToAFrozenPrimaryWithTLSEnds(t *testing.T) {
	t.Parallel()
	w := redistest.SentinelTLS(t, 1, 60_000)
	o := w.Options()
	o.DialerRetries, o.MaxRetries = 1, -1
	rdb := redis.NewFailoverClient(o)
	defer rdb.Close()
	newStore(t, rdb)
	w.Servers[0].Freeze()

	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	require.Error(t, rdb.Ping(ctx).Err())
	assert.NoError(t, ctx.Err(), "the dial has not ended by itself")
}

func TestAFailoverClusterClientLeavesOnlyASilentSentinel(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		trouble func(inUse *redistest.Proxy)
		choices int64
	}{
		"silent":  {(*redistest.Proxy).Stall, 2},
		"answers": {func(*redistest.Proxy) {}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := redistest.Sentinel(t, 1, 60_000)
			links, o := w.Links(t), w.Options()
			o.Dialer = redistest.Through(links.Sentinels...)
			rdb := redis.NewFailoverClusterClient(o)
			defer rdb.Close()
			store := newStore(t, rdb)
			acquire(t, store, request("first"))

			tc.trouble(links.FirstChoice(t))
			w.Servers[0].Freeze()
			_, err := store.Acquire(t.Context(), request("x")) // It fails after the ReadTimeout, so after the Sentinel's limit.
			require.Error(t, err)
			chosen := func() bool { return links.Choices() >= tc.choices }
			require.Eventually(t, chosen, 8*time.Second, 10*time.Millisecond, "go-redis alone takes 10 s more")
			assert.Equal(t, tc.choices, links.Choices())
		})
	}
}

func TestASentinelThatAnswersIsKept(t *testing.T) {
	t.Parallel()
	w := redistest.Sentinel(t, 1, 60_000)
	const trouble = 4500 * time.Millisecond // The store has then checked the Sentinel twice.
	for name, begin := range map[string]func(watchedClient, *redistest.Proxy) (end func()){
		"the primary is frozen": func(c watchedClient, _ *redistest.Proxy) func() {
			c.Primary.Stall()
			return c.Primary.Pass
		},
		"the primary is off": func(c watchedClient, _ *redistest.Proxy) func() {
			c.SwitchOff(c.Primary)
			return func() { c.SwitchOn(c.Primary) }
		},
		"the Sentinel is slow": func(c watchedClient, inUse *redistest.Proxy) func() {
			inUse.Delay(0, time.Second)
			c.Primary.Forget()
			return func() {}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newWatchedClient(t, w, shortTimeouts)
			end := begin(c, c.connect(t))
			defer time.AfterFunc(trouble, end).Stop()
			require.NoError(t, c.lock(t))
			assert.EqualValues(t, 1, c.Choices())
		})
	}
}

// searchingClient has left its Sentinel, and finds no other. The read that caused this has long given up.
func searchingClient(t *testing.T) watchedClient {
	t.Helper()
	c := newWatchedClient(t, redistest.Sentinel(t, 1, 60_000), shortTimeouts, func(o *redis.FailoverOptions) {
		o.DialerRetries = 1 // Otherwise the pool's own dials would go on for long, and do the store's work.
	})
	c.connect(t)
	for _, p := range c.Sentinels {
		c.SwitchOff(p)
	}
	c.Primary.Stall()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, _, err := guard.Holder(ctx, c.guard.Name("x"))
	require.Error(t, err)
	return c
}

// Without a Sentinel, the client would stay with a former primary.
func TestAClientFindsASentinelAgainWithoutAFurtherRequest(t *testing.T) {
	t.Parallel()
	c := searchingClient(t)
	time.Sleep(6 * time.Second) // The outage has to outlast the first search.
	for _, p := range c.Sentinels {
		c.SwitchOn(p)
	}
	eventually(t, "a new subscription", func() bool { return c.Choices() > 1 })
}

func TestTheSearchForASentinelEndsWithTheClient(t *testing.T) {
	c := searchingClient(t)
	eventually(t, "the search", func() bool { return isRunning("lane.findSentinel") })
	require.NoError(t, c.rdb.Close())
	eventually(t, "the end of the search", func() bool { return !isRunning("replaceSilentSentinel") })
}

func isRunning(function string) bool {
	var stacks strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1) // A Builder does not fail.
	return strings.Contains(stacks.String(), function)
}
