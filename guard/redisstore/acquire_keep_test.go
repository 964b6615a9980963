package redisstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func TestAKeptNameNeedsFewCalls(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	a, b := newGuard(t, s.Client(t, redistest.Unhurried), guard.Keep(time.Second)), newGuard(t, s.Client(t, redistest.Unhurried))
	run := func(g *guard.Guard, times int) {
		for range times {
			require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
		}
	}
	keeps(t, s, a, "x")
	s.ResetStats()
	run(a, 10_000)
	assert.LessOrEqual(t, s.CommandStats()["evalsha"], int64(100))
	for range 10 {
		start := time.Now()
		run(b, 1)
		assert.Less(t, time.Since(start), tier.Bound(time.Second), "it is told, and does not keep the name for as long as it may")
		run(a, 10)
	}
}

func TestWithoutChannelsNothingIsKept(t *testing.T) {
	tier.ReleaseOnly(t, "only a bound on real time shows its fault")
	t.Parallel()
	s, _, rdb := user(t, append(documentedRights(t, ""), "resetchannels")...)
	a, b := newGuard(t, rdb, guard.Keep(time.Second)), newGuard(t, s.Client(t))
	for range 5 {
		for range 10 {
			require.NoError(t, guard.Do(t.Context(), a.Name("x"), nothing))
		}
		start := time.Now()
		require.NoError(t, guard.Do(t.Context(), b.Name("x"), nothing))
		assert.Less(t, time.Since(start), 500*time.Millisecond)
	}
}

// uses runs nothing under the name a few times, so that it is kept.
func uses(t *testing.T, g *guard.Guard, name string) {
	t.Helper()
	for range 20 {
		require.NoError(t, guard.Do(t.Context(), g.Name(name), nothing))
		time.Sleep(time.Millisecond)
	}
}

// keeps uses the name until g keeps it, for which its subscription must be up.
func keeps(t *testing.T, s *redistest.Server, g *guard.Guard, name string) {
	t.Helper()
	rdb := s.Client(t)
	eventually(t, "the name is kept", func() bool {
		uses(t, g, name)
		return value(t, rdb, leaseKey(name)) != ""
	})
}

// A proxy may not know SUBSCRIBE: twemproxy hangs up, others say nothing.
func TestNothingIsKeptWithoutASubscription(t *testing.T) {
	t.Parallel()
	for how, stop := range map[string]func(*redistest.Proxy, redistest.Match){
		"it hangs up":  func(p *redistest.Proxy, m redistest.Match) { p.Cut(m) },
		"it is silent": func(p *redistest.Proxy, m redistest.Match) { p.HoldRequest(m) },
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			p := redistest.NewProxy(t, s.Addr())
			stop(p, redistest.Match{Command: "SUBSCRIBE", Times: 1 << 30})
			uses(t, newGuard(t, p.Client(t), guard.Keep(time.Second)), "x")
			assert.Empty(t, value(t, s.Client(t), leaseKey("x")))
		})
	}
}

// subscribed waits until there are that many channels.
func subscribed(t *testing.T, s *redistest.Server, channels int) {
	t.Helper()
	rdb := s.Client(t)
	eventually(t, "subscriptions", func() bool { return len(rdb.PubSubChannels(context.Background(), "*").Val()) == channels })
}

// Leases that end in an outage are never released.
func TestAnOutageLeavesNoSubscription(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	g := newGuard(t, s.Client(t), guard.Keep(time.Second), guard.TTL(300*time.Millisecond))
	uses(t, g, "x")
	err := guard.Do(t.Context(), g.Name("x"), func(ctx context.Context) error {
		s.Freeze()
		return untilDone(ctx)
	})
	require.ErrorIs(t, err, guard.ErrLost)
	s.Thaw()
	subscribed(t, s, 0)
}

func TestTryOfAKeptNameLeavesNothing(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	a, b := newGuard(t, s.Client(t), guard.Keep(time.Second)), newGuard(t, s.Client(t))
	keeps(t, s, a, "x")
	require.NoError(t, guard.Do(t.Context(), a.Name("x"), func(context.Context) error {
		before := len(s.Keys(""))
		for range 5 {
			ran, err := guard.Try(t.Context(), b.Name("x"), nothing)
			require.NoError(t, err)
			require.False(t, ran)
		}
		assert.Less(t, len(s.Keys("")), before+5, "a busy machine may cut off one that is on its way, but not each")
		return nil
	}))
}

// The client is closed before the Guard, as it happens at the end of a program.
func TestCloseTellsWhatAClosedClientLeftBehind(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	for how, o := range map[string]guard.Option{"kept": guard.Keep(time.Second), "behind": guard.ReleaseWithin(0), "plain": guard.Keep(0)} {
		rdb := redis.NewClient(s.Options())
		g, err := guard.New(newStore(t, rdb), o)
		require.NoError(t, err)
		uses(t, g, how)
		if how == "kept" {
			keeps(t, s, g, how)
		}
		require.NoError(t, guard.Do(t.Context(), g.Name(how), func(context.Context) error {
			if how != "kept" {
				return rdb.Close()
			}
			return nil
		}))
		_ = rdb.Close()
		err = g.Close(t.Context())
		require.ErrorIs(t, err, guard.ErrUnavailable, how)
		assert.ErrorContains(t, err, how)
	}
}

// After a pause of the machine a grant may be over when it is read, and the same owner asks again.
func TestAnOwnerThatAsksAgainLeavesNoSubscription(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	store := newStore(t, s.Client(t))
	r := request("x")
	r.Keep = true
	for l := acquire(t, store, r); l.Wanted == nil; l = acquire(t, store, r) { // it begins to listen
		require.NoError(t, store.Release(t.Context(), l))
	}
	l := acquire(t, store, r)
	require.NotNil(t, l.Wanted)
	require.NoError(t, store.Release(t.Context(), l))
	subscribed(t, s, 0)
}

// The lease of a request whose answer was lost does not name the channel.
func TestAnOwnerThatAsksTwiceKeepsNothing(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	p := redistest.NewProxy(t, s.Addr())
	store := newStore(t, p.Client(t))
	r := request("x")
	r.Keep = true
	acquire(t, newStore(t, s.Client(t)), request("y"))
	waiter := request("y") // It keeps the subscription open, which would otherwise close within a second.
	waiter.Queue = true
	_, err := store.Acquire(t.Context(), waiter)
	require.ErrorIs(t, err, guard.ErrHeld)
	subscribed(t, s, 1)
	lost := p.Swallow(redistest.Match{Command: "EVALSHA EVAL"})
	ctx, cancel := context.WithCancel(t.Context())
	go func() { defer cancel(); lost.Wait(t, 1) }()
	_, err = store.Acquire(ctx, r)
	require.Error(t, err)
	l := acquire(t, store, r)
	assert.Nil(t, l.Wanted)
	require.NoError(t, store.Release(t.Context(), guard.Lease{Request: waiter}))
	require.NoError(t, store.Release(t.Context(), l))
}
