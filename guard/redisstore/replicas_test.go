package redisstore_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/guardtest"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/retry"
)

// replicated returns a store whose replica may be as slow as a busy machine makes it.
func replicated(t *testing.T, rdb redis.UniversalClient, opts ...redisstore.Option) *redisstore.Store {
	t.Helper()
	s := newStore(t, rdb, append(opts, redisstore.Replicas(1))...)
	redisstore.AwaitReplicasFor(s, time.Minute)
	return s
}

// replicatedPair returns once the replica confirms writes, which can be a second after it has connected.
func replicatedPair(t *testing.T) (primary, replica *redistest.Server) {
	t.Helper()
	primary = redistest.Start(t)
	replica = redistest.Replica(t, primary)
	acquire(t, replicated(t, primary.Client(t, redistest.Unhurried)), request("first"))
	return primary, replica
}

func guardOn(t *testing.T, store guard.Store, opts ...guard.Option) *guard.Guard {
	t.Helper()
	g, err := guard.New(store, opts...)
	require.NoError(t, err)
	t.Cleanup(func() { _ = g.Close(context.Background()) }) // The server may be unfit on purpose.
	return g
}

func tooFewReplicas(t *testing.T, err error) {
	t.Helper()
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.ErrorContains(t, err, "too few replicas: 0 of 1")
	require.False(t, retry.IsPermanent(err))
}

func TestReplicasKeepTheContract(t *testing.T) {
	t.Parallel()
	primary, _ := replicatedPair(t)
	rdb := primary.Client(t)
	guardtest.Run(t, guardtest.Config{New: func(t *testing.T) guard.Store { return replicated(t, rdb) }})
}

func TestReplicasConfirmRepeatedRequestsAndReads(t *testing.T) {
	t.Parallel()
	primary, replica := replicatedPair(t)
	ctx, rdb := t.Context(), primary.Client(t)
	plain, s := newStore(t, rdb, redisstore.Replicas(0)), replicated(t, rdb)
	redisstore.AwaitReplicasFor(s, time.Millisecond)
	setting(t, rdb, "hz", "100")
	setting(t, rdb, "repl-ping-replica-period", "3600")
	replica.Freeze()
	hold := func(name string, places int, rest time.Duration, value string) guard.Lease {
		r := request(name)
		r.Places, r.TTL = places, time.Hour
		l := acquire(t, plain, r)
		l.TTL, l.Rest, l.Value = time.Minute, rest, value // With the shorter TTL nothing needs to be extended.
		return l
	}
	alone, shared := hold("alone", 0, 0, ""), hold("shared", 2, 0, "")
	cooling, cached := hold("cooling", 0, time.Hour, ""), hold("cached", 0, time.Hour, "42")
	saved := guard.Saved{Value: "1", Version: guard.Version{Token: alone.Token, Count: 1}, Keep: time.Hour}
	errOf := func(_ any, err error) error { return err }
	for _, step := range []struct {
		name string
		do   func() error
	}{
		{"grant", func() error { return errOf(s.Acquire(ctx, request("free"))) }},
		{"repeated grant", func() error { return errOf(s.Acquire(ctx, alone.Request)) }},
		{"repeated permit", func() error { return errOf(s.Acquire(ctx, shared.Request)) }},
		{"renewal", func() error { return errOf(s.Renew(ctx, alone)) }},
		{"renewal of a permit", func() error { return errOf(s.Renew(ctx, shared)) }},
		{"load of nothing", func() error { return errOf(s.Load(ctx, alone)) }},
		{"save", func() error { return errOf(s.Save(ctx, alone, saved)) }},
		{"load", func() error { return errOf(s.Load(ctx, alone)) }},
		{"cool-down", func() error { return s.Release(ctx, cooling) }},
		{"reader of a cool-down", func() error { return errOf(s.Acquire(ctx, request("cooling"))) }},
		{"result", func() error { return s.Release(ctx, cached) }},
		{"reader of a result", func() error { return errOf(s.Acquire(ctx, request("cached"))) }},
	} {
		// Redis 7.0 also waits after a read, but later versions do not. So the writes are counted.
		writes := func() string {
			return rdb.InfoMap(ctx, "persistence").Item("Persistence", "rdb_changes_since_last_save")
		}
		t.Run(step.name, func(t *testing.T) {
			for range 2 {
				before := writes()
				tooFewReplicas(t, step.do())
				assert.NotEqual(t, before, writes())
			}
		})
	}
	require.NoError(t, s.Release(ctx, alone), "a plain release needs no replica")
	require.ErrorIs(t, errOf(s.Renew(ctx, alone)), guard.ErrLost)
	replica.Thaw()
	assert.Equal(t, "42", refused(t, replicated(t, rdb), request("cached")).Value)
}

func TestReplicasLeaveNoGrantOnAReplacedPrimary(t *testing.T) {
	t.Parallel()
	primary, replica := replicatedPair(t)
	old, promoted := primary.Client(t), replica.Client(t)
	held := acquire(t, replicated(t, old), request("before"))
	require.NoError(t, promoted.ReplicaOf(t.Context(), "NO", "ONE").Err())
	assert.Equal(t, held.Token, refused(t, newStore(t, promoted), request("before")).Token)

	s := newStore(t, old, redisstore.Replicas(1))
	_, err := s.Renew(t.Context(), held)
	tooFewReplicas(t, err)
	_, err = guard.Try(t.Context(), guardOn(t, s).Name("after"), unreached(t))
	require.ErrorIs(t, err, guard.ErrUnavailable)
	eventually(t, "the grant is undone", func() bool { return len(primary.Keys(leaseKey("after")+":x:")) > 0 })
	assert.Empty(t, value(t, old, leaseKey("after")))
}

func TestReplicasShareOneWaitPerBatch(t *testing.T) {
	t.Parallel()
	primary, _ := replicatedPair(t)
	for _, opts := range [][]redisstore.Option{nil, {redisstore.OneServer()}} {
		s := replicated(t, primary.Client(t), opts...)
		primary.ResetStats()
		waiting, send := redisstore.Gather(s)
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() {
				_, err := s.Acquire(t.Context(), request(newOwner()))
				assert.NoError(t, err)
			})
		}
		eventually(t, "the batch is complete", func() bool { return waiting() == 10 })
		send()
		all.Wait()
		assert.EqualValues(t, 1, primary.CommandStats()["wait"])
	}
}

func TestAllWorksOnlyOnceTheReplicaHasEveryName(t *testing.T) {
	t.Parallel()
	primary, replica := replicatedPair(t)
	g, onReplica := guardOn(t, replicated(t, primary.Client(t, redistest.Unhurried))), replica.Client(t)
	names, keys := make([]guard.Name, 100), make([]string, 100)
	for i := range names {
		names[i] = g.Name(fmt.Sprint("order-", i))
		keys[i] = leaseKey(names[i].String())
	}
	require.NoError(t, guard.All(t.Context(), names, func(ctx context.Context) error {
		assert.EqualValues(t, len(names), onReplica.Exists(ctx, keys...).Val())
		return nil
	}))
	assert.Zero(t, primary.Client(t).Exists(t.Context(), keys...).Val())
}

// The primary grants the early requests, but no replica confirms them.
func TestAllLeavesNothingIfTheReplicaStopsBetweenItsNames(t *testing.T) {
	t.Parallel()
	primary, replica := replicatedPair(t)
	rdb := primary.Client(t, redistest.Unhurried)
	s := replicated(t, rdb)
	g := guardOn(t, s, guard.TTL(time.Hour), guard.Wait(time.Second))
	names, keys := make([]guard.Name, 10), make([]string, 10)
	for i := range names {
		names[i] = g.Name(fmt.Sprint("order-", i))
		keys[i] = leaseKey(names[i].String())
	}
	names[0] = names[0].With(guard.Observe(atGrant(func() {
		redisstore.AwaitReplicasFor(s, 10*time.Millisecond)
		replica.Freeze()
	})))
	require.ErrorIs(t, guard.All(t.Context(), names, unreached(t)), guard.ErrUnavailable)
	replica.Thaw()
	eventually(t, "all names are free", func() bool { return rdb.Exists(t.Context(), keys...).Val() == 0 })
}

// atGrant is an observer that calls itself when a lock is granted.
type atGrant func()

func (atGrant) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }
func (atGrant) End(context.Context, guard.Outcome)                      {}

func (f atGrant) Event(_ context.Context, e guard.Event) {
	if e.Kind == guard.Granted {
		f()
	}
}

func TestReplicasGrantNothingIfWaitFails(t *testing.T) {
	t.Parallel()
	server, admin, rdb := user(t, "~*", "+@all", "-wait")
	_, err := replicated(t, rdb).Acquire(t.Context(), request("denied"))
	require.ErrorContains(t, err, "WAIT: NOPERM")
	assert.True(t, retry.IsPermanent(err))
	assert.Empty(t, value(t, admin, leaseKey("denied")))

	p := redistest.NewProxy(t, server.Addr())
	p.Cut(redistest.Match{Command: "WAIT", Times: -1})
	_, err = replicated(t, p.Client(t)).Acquire(t.Context(), request("cut"))
	require.ErrorIs(t, err, guard.ErrUnavailable)
	assert.NotEmpty(t, value(t, admin, leaseKey("cut")), "the script has run")
}

func TestReplicasRefuseWhatCannotWork(t *testing.T) {
	t.Parallel()
	rdb := redistest.Shared(t).Client(t)
	_, err := redisstore.New(rdb, redisstore.Replicas(-1))
	require.ErrorIs(t, err, guard.ErrInvalid)
	_, err = redisstore.New(struct{ redis.UniversalClient }{rdb}, redisstore.Replicas(1))
	require.ErrorIs(t, err, guard.ErrInvalid)
}

// The nodes announce 127.0.0.1 as an IPv6 address, which Redis and go-redis spell differently.
func TestReplicasFollowTheSlotOnACluster(t *testing.T) {
	t.Parallel()
	primaries, _ := redistest.ClusterWithReplicas(t, "--cluster-announce-ip", "::ffff:127.0.0.1")
	ctx, key := t.Context(), leaseKey("x")
	s := replicated(t, primaries.Client(t))
	l := acquire(t, s, request("x"))
	source, target := primaries.Of(key), primaries[0]
	require.NotSame(t, source, target)
	renewsOn := func(node *redistest.Server) {
		t.Helper()
		node.ResetStats()
		for range 10 {
			_, err := s.Renew(ctx, l)
			require.NoError(t, err)
		}
		assert.GreaterOrEqual(t, node.CommandStats()["wait"], int64(10))
	}
	do := func(node *redistest.Server, args ...any) string {
		t.Helper()
		reply, err := node.Client(t).Do(ctx, args...).Result()
		require.NoError(t, err)
		return strings.TrimSpace(fmt.Sprint(reply))
	}
	renewsOn(source)

	slot, targetID := do(source, "cluster", "keyslot", key), do(target, "cluster", "myid")
	do(target, "cluster", "setslot", slot, "importing", do(source, "cluster", "myid"))
	do(source, "cluster", "setslot", slot, "migrating", targetID)
	do(source, "migrate", "127.0.0.1", target.Port(), "", 0, 10_000, "keys", key, fenceKey("x"))
	renewsOn(target) // by ASK

	do(target, "cluster", "setslot", slot, "node", targetID)
	do(source, "cluster", "setslot", slot, "node", targetID)
	renewsOn(target) // by MOVED
}

func TestRememberOutlastsAReplicaThatIsLate(t *testing.T) {
	t.Parallel()
	primary, _ := replicatedPair(t)
	p := redistest.NewProxy(t, primary.Addr())
	g, runs := guardOn(t, replicated(t, p.Client(t))), 0
	for range 2 {
		got, err := guard.Remember(t.Context(), g.Name("x"), time.Hour, func(context.Context) (int, error) {
			p.Answer(redistest.Match{Command: "WAIT", Times: 3}, ":0")
			runs++
			return runs, nil
		})
		require.NoError(t, err)
		assert.Equal(t, 1, got)
	}
}

func TestARedirectionToTheOwnAddressIsAnOutageInAnySpelling(t *testing.T) {
	t.Parallel()
	p := redistest.NewProxy(t, redistest.Shared(t).Addr())
	p.Answer(redistest.Match{Command: "EVALSHA", Times: -1}, "-MOVED 1 ::ffff:"+p.Addr())
	_, err := newStore(t, p.Client(t)).Acquire(t.Context(), request("x"))
	require.ErrorContains(t, err, "MOVED")
	assert.False(t, retry.IsPermanent(err))
}

func TestReplicaTimeoutIsTheTimeoutOfWait(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	server := redistest.Start(t)
	for _, tc := range []struct {
		timeout, read time.Duration
		want          string
	}{
		{want: "300ms"},
		{read: 400 * ms, want: "200ms"},
		{timeout: ms, want: "1ms"},
		{timeout: 2 * time.Second, read: 4 * time.Second, want: "2s"},
		{timeout: 5 * time.Second, read: -1, want: "5s"},
	} {
		p := redistest.NewProxy(t, server.Addr())
		p.Answer(redistest.Match{Command: "WAIT", Times: -1}, ":0")
		opts := []redisstore.Option{redisstore.Replicas(1)}
		if tc.timeout != 0 {
			opts = append(opts, redisstore.ReplicaTimeout(tc.timeout))
		}
		s := newStore(t, p.Client(t, func(o *redis.Options) { o.ReadTimeout = tc.read }), opts...)
		var err error
		eventually(t, "an answer within the ReadTimeout", func() bool {
			_, err = s.Acquire(t.Context(), request(newOwner()))
			return !errors.Is(err, os.ErrDeadlineExceeded)
		})
		require.ErrorContains(t, err, "confirmed the request within "+tc.want)
	}
}

func TestNewRefusesAReplicaTimeoutThatCannotWork(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, tc := range []struct {
		replicas      int
		timeout, read time.Duration
		want          string
	}{
		{1, 0, -1, "want 1ms to 5s"},
		{1, ms + 1, -1, "whole milliseconds"},
		{1, 5001 * ms, -1, "want 1ms to 5s"},
		{1, 501 * ms, time.Second, "half the client's ReadTimeout of 1s"},
		{0, ms, -1, "without Replicas"},
	} {
		server := redistest.Shared(t)
		for _, rdb := range []redis.UniversalClient{
			server.Client(t, func(o *redis.Options) { o.ReadTimeout = tc.read }),
			redistest.Masters{server}.Client(t, func(o *redis.ClusterOptions) { o.ReadTimeout = tc.read }),
		} {
			_, err := redisstore.New(rdb, redisstore.ReplicaTimeout(tc.timeout), redisstore.Replicas(tc.replicas))
			require.ErrorIs(t, err, guard.ErrInvalid)
			require.ErrorContains(t, err, tc.want)
		}
	}
}

func TestASlowConfirmationDoesNotExtendALease(t *testing.T) {
	t.Parallel()
	primary, _ := replicatedPair(t)
	p := redistest.NewProxy(t, primary.Addr())
	s, r := replicated(t, p.Client(t, redistest.Unhurried)), request("x")
	held, granted := p.HoldReply(redistest.Match{Command: "WAIT"}), make(chan guard.Lease)
	go func() {
		l, err := s.Acquire(t.Context(), r)
		assert.NoError(t, err)
		granted <- l
	}()
	held.Wait(t, 1)
	waiting := time.Now()
	held.End()
	assert.Less(t, (<-granted).Until.Sub(waiting), guard.Until(waiting, r.TTL).Sub(waiting))
}

// pausing fails renewals between two times, as a primary does that lacks a replica.
type pausing struct {
	guard.Store
	from, to time.Time
}

func (p pausing) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	if now := time.Now(); now.Before(p.from) || now.After(p.to) {
		return p.Store.Renew(ctx, l)
	}
	time.Sleep(300 * time.Millisecond)
	return guard.Lease{}, guard.ErrUnavailable
}

func TestALockOutlastsAPauseOfHalfItsTTL(t *testing.T) {
	t.Parallel()
	const ttl = time.Minute
	for begin := time.Duration(0); begin <= ttl/3; begin += time.Second {
		synctest.Test(t, func(t *testing.T) {
			from := time.Now().Add(begin)
			g := guardOn(t, pausing{memstore.New(), from, from.Add(ttl / 2)}, guard.TTL(ttl))
			err := guard.Do(t.Context(), g.Name("x"), func(context.Context) error { time.Sleep(2 * ttl); return nil })
			require.NoError(t, err, "the pause begins after %v", begin)
		})
	}
}
