package redisstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// arrive lets held requests through and returns once the server has executed them.
func arrive(t *testing.T, s *redistest.Server, f *redistest.Fault) {
	t.Helper()
	calls := func() int64 { c := s.CommandStats(); return c["evalsha"] + c["eval"] }
	before := calls()
	require.Positive(t, f.Count())
	f.End()
	eventually(t, "the late copy is executed", func() bool { return calls() >= before+int64(f.Count()) })
}

// insist asks until there is an answer, as package guard does.
func insist(t *testing.T, f func() (guard.Lease, error)) guard.Lease {
	t.Helper()
	for range 5 {
		l, err := f()
		if err == nil {
			return l
		}
		require.ErrorIs(t, err, guard.ErrUnavailable)
	}
	require.FailNow(t, "no answer")
	return guard.Lease{}
}

// every is m for any number of requests.
func every(m redistest.Match) redistest.Match {
	m.Times = -1
	return m
}

// proxiedStore is a server, a client beside the proxy and a store behind it.
func proxiedStore(t *testing.T, edit ...func(*redis.Options)) (*redistest.Server, *redis.Client, *redistest.Proxy, *redisstore.Store) {
	t.Helper()
	s := redistest.Start(t)
	direct := s.Client(t)
	load(t, direct)
	p := redistest.NewProxy(t, s.Addr())
	return s, direct, p, newStore(t, p.Client(t, append(edit, impatient)...))
}

// An acquire is parked on the way, sent again and granted. The first copy
// arrives after the release: it must not take the lock for nobody.
func TestALateCopyOfAnAcquireIsRefusedAfterTheRelease(t *testing.T) {
	t.Parallel()
	s, direct, p, store := proxiedStore(t)
	f := p.HoldRequest(call(t, "acquire"))
	r := request("x")
	l := insist(t, func() (guard.Lease, error) { return store.Acquire(t.Context(), r) })
	require.NoError(t, store.Release(t.Context(), l))
	assert.Empty(t, value(t, direct, leaseKey("x")))
	arrive(t, s, f)
	assert.Empty(t, value(t, direct, leaseKey("x")), "a ghost holds the lock")
	nothingLeft(t, s, "x")
}

// The same for an owner that was abandoned without having heard a word.
func TestALateCopyOfAnAcquireIsRefusedAfterTheAbandon(t *testing.T) {
	t.Parallel()
	for _, script := range []string{"acquire", "acquire_or_queue"} {
		t.Run(script, func(t *testing.T) {
			t.Parallel()
			s, direct, p, store := proxiedStore(t)
			r := request("x")
			if script == "acquire_or_queue" { // a name that was contended a moment ago
				l := acquire(t, store, request("x"))
				refused(t, store, request("x"))
				require.NoError(t, store.Release(t.Context(), l))
			}
			f := p.HoldRequest(every(call(t, script)))
			ctx, cancel := context.WithCancel(t.Context())
			go func() { f.Wait(t, 1); cancel() }()
			_, err := store.Acquire(ctx, r)
			require.Error(t, err)
			require.NoError(t, store.Release(t.Context(), guard.Lease{Request: r}))
			arrive(t, s, f)
			assert.Empty(t, value(t, direct, leaseKey("x")), "a ghost holds the lock")
			nothingLeft(t, s, "x")
		})
	}
}

// And for a whole call, cancelled in mid-flight.
func TestACancelledCallLeavesNoGhostWhenItsRequestArrivesLate(t *testing.T) {
	t.Parallel()
	s, direct, p, store := proxiedStore(t, func(o *redis.Options) { o.ReadTimeout = 30 * time.Second })
	g, err := guard.New(store)
	require.NoError(t, err)
	f := p.HoldRequest(every(call(t, "acquire")))
	ctx, cancel := context.WithCancel(t.Context())
	go func() { f.Wait(t, 1); cancel() }()
	err = guard.Do(ctx, g.Name("x"), func(context.Context) error { t.Error("fn ran"); return nil })
	require.ErrorIs(t, err, context.Canceled)
	require.NoError(t, g.Close(t.Context()), "what had to be undone was undone")
	arrive(t, s, f)
	assert.Empty(t, value(t, direct, leaseKey("x")))
	nothingLeft(t, s, "x")
}

// A late copy of the same owner's acquire, or of a renewal, must not stretch a
// minimum hold.
func TestLateCopiesDoNotStretchAMinimumHold(t *testing.T) {
	t.Parallel()
	for _, script := range []string{"acquire", "renew"} {
		t.Run(script, func(t *testing.T) {
			t.Parallel()
			s, direct, p, store := proxiedStore(t)
			r := request("x")
			f := p.HoldRequest(call(t, script))
			l := insist(t, func() (guard.Lease, error) { return store.Acquire(t.Context(), r) })
			if script == "renew" {
				l = insist(t, func() (guard.Lease, error) { return store.Renew(t.Context(), l) })
			}
			// All times are the server's, in its whole milliseconds, so no delay here matters.
			now := func() int64 { return direct.Time(t.Context()).Val().UnixMilli() }
			expiry := func() int64 { return direct.PExpireTime(t.Context(), leaseKey("x")).Val().Milliseconds() }
			l.Rest = r.TTL / 2
			before := now()
			require.NoError(t, store.Release(t.Context(), l))
			end := expiry()
			assert.GreaterOrEqual(t, end, before+l.Rest.Milliseconds(), "the cool-down ends early")
			assert.LessOrEqual(t, end, now()+l.Rest.Milliseconds(), "the cool-down ends late")
			arrive(t, s, f)
			assert.Equal(t, end, expiry())
		})
	}
}

// A renewal that arrives after the release creates nothing.
func TestALateRenewalCreatesNothing(t *testing.T) {
	t.Parallel()
	s, direct, p, store := proxiedStore(t)
	l := acquire(t, store, request("x"))
	f := p.HoldRequest(call(t, "renew"))
	l = insist(t, func() (guard.Lease, error) { return store.Renew(t.Context(), l) })
	require.NoError(t, store.Release(t.Context(), l))
	arrive(t, s, f)
	assert.Empty(t, value(t, direct, leaseKey("x")))
	next := acquire(t, store, request("x"))
	assert.Greater(t, next.Token, l.Token)
	require.NoError(t, store.Release(t.Context(), next))
}

// go-redis would send a whole pipeline again after a broken connection, with
// commands in it that were answered.
func TestNoScriptIsSentTwiceBehindTheStoresBack(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	load(t, s.Client(t))
	p := redistest.NewProxy(t, s.Addr())
	rdb := p.Client(t, impatient, func(o *redis.Options) { o.MaxRetries = 5 })
	store := newStore(t, rdb)
	require.NoError(t, rdb.Ping(t.Context()).Err())
	f := p.Swallow(call(t, "acquire"))
	p.Swallow(redistest.Match{Command: "PING", Times: -1}) // Otherwise the store finds the connection dead, and sends a copy itself.
	s.ResetStats()
	_, err := store.Acquire(t.Context(), request("x"))
	require.ErrorIs(t, err, guard.ErrUnavailable)
	eventually(t, "the answer reaches the proxy", func() bool { return f.Count() > 0 })
	assert.Equal(t, 1, f.Count())
	assert.EqualValues(t, 1, s.CommandStats()["evalsha"])
}
