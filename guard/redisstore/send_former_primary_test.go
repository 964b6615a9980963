package redisstore_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

const readOnly = "-READONLY You can't write against a read only replica."

// oneAddress is a primary and its replica behind an address such as a DNS name.
type oneAddress struct {
	*redistest.Proxy

	former, next *redistest.Server
}

func startOneAddress(t *testing.T) oneAddress {
	t.Helper()
	former := redistest.Start(t)
	next := redistest.Replica(t, former)
	// A replica's link is up before the primary streams to it, which begins with an acknowledgement up to a second later.
	admin, replica := former.Client(t), next.Client(t)
	require.NoError(t, admin.Set(t.Context(), "streamed", "", 0).Err())
	eventually(t, "the stream to the replica", func() bool { return replica.Exists(t.Context(), "streamed").Val() == 1 })
	require.NoError(t, admin.Del(t.Context(), "streamed").Err())
	return oneAddress{redistest.NewProxy(t, former.Addr()), former, next}
}

// idleClient returns a client with that many idle connections.
func (a oneAddress) idleClient(t *testing.T, idle int, edit func(*redis.Options)) *redis.Client {
	t.Helper()
	rdb := a.Client(t, redistest.Unhurried, func(o *redis.Options) { o.PoolSize = idle + 10 }, edit)
	redistest.FillPools(t, rdb, idle)
	return rdb
}

// failOver exchanges the roles without a loss of data, and moves the address. All connections stay open.
func (a oneAddress) failOver(t *testing.T) {
	t.Helper()
	admin := a.former.Client(t)
	eventually(t, "the start of the failover", func() bool { return admin.Do(t.Context(), "FAILOVER").Err() == nil })
	eventually(t, "the end of the failover", func() bool {
		info := admin.Info(t.Context(), "replication").Val()
		return strings.Contains(info, "master_link_status:up") && strings.Contains(info, "no-failover")
	})
	a.Retarget(a.next.Addr())
}

// demote makes the server a replica that keeps its data. Nobody listens on port 1.
func demote(t *testing.T, s *redistest.Server) {
	t.Helper()
	require.NoError(t, s.Client(t).ReplicaOf(t.Context(), "127.0.0.1", "1").Err())
}

func defaultOptions(*redis.Options) {}

func TestOneRenewalGetsPastAnyNumberOfConnectionsToAFormerPrimary(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		idle     int
		edit     func(*redis.Options)
		replicas int
	}{
		"one":      {idle: 1, edit: defaultOptions},
		"200":      {idle: 200, edit: defaultOptions},
		"RESP2":    {idle: 20, edit: func(o *redis.Options) { o.Protocol = 2 }},
		"PoolFIFO": {idle: 20, edit: func(o *redis.Options) { o.PoolFIFO, o.MinIdleConns = true, 10 }},
		"Replicas": {idle: 20, edit: defaultOptions, replicas: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := startOneAddress(t)
			rdb := a.idleClient(t, tc.idle, tc.edit)
			opts := []redisstore.Option{redisstore.Replicas(tc.replicas)}
			if tc.replicas > 0 {
				opts = append(opts, redisstore.ReplicaTimeout(2*time.Second))
			}
			store := newStore(t, rdb, opts...)
			l := acquire(t, store, request("x"))
			a.failOver(t)
			_, err := store.Renew(t.Context(), l)
			require.NoError(t, err)
		})
	}
}

func TestEveryWriteGetsPastTheConnectionsToAFormerPrimary(t *testing.T) {
	t.Parallel()
	a := startOneAddress(t)
	writes := map[string]func(*redisstore.Store, guard.Lease) error{
		"acquire": func(s *redisstore.Store, _ guard.Lease) error {
			_, err := s.Acquire(t.Context(), request("free"))
			return err
		},
		"save": func(s *redisstore.Store, l guard.Lease) error {
			_, err := s.Save(t.Context(), l, guard.Saved{Version: guard.Version{Token: l.Token, Count: 1}, Value: "v", Keep: time.Hour})
			return err
		},
		"release": func(s *redisstore.Store, l guard.Lease) error { return s.Release(t.Context(), l) },
	}
	stores, held := map[string]*redisstore.Store{}, map[string]guard.Lease{}
	for name := range writes {
		stores[name] = newStore(t, a.idleClient(t, 20, defaultOptions))
		require.NoError(t, stores[name].Release(t.Context(), acquire(t, stores[name], request(name)))) // The next release may be native.
		held[name] = acquire(t, stores[name], request(name))
	}
	wrapped := newStore(t, struct{ redis.UniversalClient }{a.idleClient(t, 20, defaultOptions)})
	a.failOver(t)
	for name, write := range writes {
		assert.NoError(t, write(stores[name], held[name]), name)
	}
	assert.Empty(t, value(t, a.next.Client(t), leaseKey("release")))
	acquire(t, wrapped, request("wrapped"))
}

func TestSimultaneousRequestsAllGetPastAFormerPrimary(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string][]redisstore.Option{"pipelines": nil, "shared calls": {redisstore.OneServer()}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := startOneAddress(t)
			store := newStore(t, a.idleClient(t, 20, defaultOptions), opts...)
			held := leases(t, store, "n", 100)
			a.failOver(t)
			together(t, store, len(held), func(i int) {
				_, err := store.Renew(t.Context(), held[i])
				assert.NoError(t, err)
			})
		})
	}
}

// A node of a Cluster that has lost its slots names its successor, whose DNS name may be the client's own address.
func TestOnlyARedirectionToTheClientsOwnAddressIsRepeated(t *testing.T) {
	t.Parallel()
	p := redistest.NewProxy(t, redistest.Start(t).Addr())
	rdb := p.Client(t, redistest.Unhurried)
	redistest.FillPools(t, rdb, 5)
	p.Answer(redistest.Match{Command: "EVALSHA", Times: 5}, "-MOVED 1 "+p.Addr())
	acquire(t, newStore(t, rdb), request("x"))

	elsewhere := p.Answer(redistest.Match{Command: "EVALSHA", Times: -1}, "-MOVED 1 other:6379")
	_, err := newStore(t, rdb).Acquire(t.Context(), request("y"))
	require.ErrorContains(t, err, "MOVED")
	assert.Equal(t, 1, elsewhere.Count())
}

func TestRepeatsAtAFormerPrimaryLeaveThoseForBrokenConnections(t *testing.T) {
	t.Parallel()
	p := redistest.NewProxy(t, redistest.Start(t).Addr())
	rdb := p.Client(t, redistest.Unhurried)
	load(t, rdb)
	redistest.FillPools(t, rdb, 5)
	rejected := p.Answer(redistest.Match{Command: "EVALSHA", Times: 5}, readOnly)
	broken := p.Cut(redistest.Match{Command: "EVALSHA"})
	acquire(t, newStore(t, rdb), request("x"))
	assert.Equal(t, []int{5, 1}, []int{rejected.Count(), broken.Count()})
}

func TestAnotherRejectionInTheSameBatchIsNotRepeated(t *testing.T) {
	t.Parallel()
	_, _, p, store := proxiedStore(t)
	p.Answer(redistest.Match{Command: "EVALSHA", Contains: leaseKey("n0")}, readOnly)
	p.Answer(redistest.Match{Command: "EVALSHA", Contains: leaseKey("n1")}, "-BUSY Redis is busy running a script")
	errs := make([]error, 2)
	together(t, store, len(errs), func(i int) { _, errs[i] = store.Acquire(t.Context(), request(fmt.Sprint("n", i))) })
	assert.NoError(t, errs[0])
	assert.ErrorContains(t, errs[1], "BUSY")
}

// Every rejection costs one dial, because go-redis replaces the connection. The repeats may add one pool in 3 s.
func TestAServerThatStaysReadOnlyGetsFewFurtherDials(t *testing.T) {
	t.Parallel()
	const idle, calls = 10, 30
	s := redistest.Start(t)
	p := redistest.NewProxy(t, s.Addr())
	rdb := p.Client(t, redistest.Unhurried, func(o *redis.Options) { o.PoolSize, o.MinIdleConns = 2*idle, idle })
	load(t, rdb)
	store := newStore(t, rdb)
	demote(t, s)
	p.ResetCommands()
	began := time.Now()
	for range calls {
		_, err := store.Acquire(t.Context(), request("x"))
		require.ErrorContains(t, err, "READONLY")
	}
	passes := 1 + int(time.Since(began)/(3*time.Second))
	assert.LessOrEqual(t, int(p.Commands()["evalsha"]), calls+passes*(idle+2))
}

// The former primary has not caught up yet, and the pool has connections to both servers.
func TestAFormerPrimaryDoesNotDecideThatALeaseIsLost(t *testing.T) {
	t.Parallel()
	renew := func(ctx context.Context, s *redisstore.Store, l guard.Lease) error {
		_, err := s.Renew(ctx, l)
		return err
	}
	release := func(ctx context.Context, s *redisstore.Store, l guard.Lease) error { return s.Release(ctx, l) }
	withPermits := func(name string, permits int) guard.Request {
		r := request(name)
		r.Places = permits
		return r
	}
	former, next := redistest.Start(t), redistest.Start(t)
	for _, permits := range []int{0, 2} {
		acquire(t, newStore(t, former.Client(t)), withPermits(fmt.Sprint("held alone ", permits), 0))
		acquire(t, newStore(t, former.Client(t)), withPermits(fmt.Sprint("shared ", permits), 2))
	}
	demote(t, former)
	for _, permits := range []int{0, 2} {
		for _, state := range []string{"free ", "held alone ", "shared "} {
			l := acquire(t, newStore(t, next.Client(t)), withPermits(fmt.Sprint(state, permits), permits))
			for _, verb := range []func(context.Context, *redisstore.Store, guard.Lease) error{renew, release} {
				p := redistest.NewProxy(t, former.Addr())
				rdb := p.Client(t, redistest.Unhurried)
				redistest.FillPools(t, rdb, 3)
				p.Retarget(next.Addr())
				assert.NoError(t, verb(t.Context(), newStore(t, rdb), l), l.Name)
			}
			assert.Zero(t, next.Client(t).Exists(t.Context(), leaseKey(l.Name)).Val(), l.Name)
		}
	}
}

// The write that finds a former primary must neither create a key nor hide a loss behind another rejection.
func TestAPrimaryThatCannotWriteStillReportsALostLease(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	store := newStore(t, rdb)
	permit := request("shared")
	permit.Places = 2
	lost := []guard.Lease{acquire(t, store, request("x")), acquire(t, store, permit)}
	require.NoError(t, rdb.FlushAll(t.Context()).Err())
	for _, needed := range []string{"0", "1"} {
		setting(t, rdb, "min-replicas-to-write", needed)
		for _, l := range lost {
			_, err := store.Renew(t.Context(), l)
			assert.ErrorIs(t, err, guard.ErrLost, l.Name)
			assert.ErrorIs(t, store.Release(t.Context(), l), guard.ErrLost, l.Name)
		}
		assert.Empty(t, s.Keys(""))
	}
}

// Unlike Redis, miniredis before 2.41 creates a missing key for an empty SETRANGE. Such a key would never expire.
func TestTheProbeForAFormerPrimaryCreatesNoKeyOnMiniredis(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t, redistest.Unhurried)
	rdb.AddHook(dialect(`if name == 'SETRANGE' then call('SETNX', (...), '') end`))
	store := newStore(t, rdb)
	for _, r := range []guard.Request{request("x"), permit("shared")} {
		l := acquire(t, store, r)
		require.NoError(t, rdb.Del(t.Context(), leaseKey(r.Name)).Err())

		_, err := store.Renew(t.Context(), l)
		assert.ErrorIs(t, err, guard.ErrLost, r.Name)
		assert.Zero(t, rdb.Del(t.Context(), leaseKey(r.Name)).Val(), "after the renewal of %s", r.Name)

		assert.ErrorIs(t, store.Release(t.Context(), l), guard.ErrLost, r.Name)
		nothingLeft(t, s, r.Name)
	}
}

func TestTheProbeForAFormerPrimaryLeavesTheSetOfAnotherProgramAlone(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t).Client(t)
	store := newStore(t, rdb)
	for _, r := range []guard.Request{request("x"), permit("shared")} {
		l, key := acquire(t, store, r), leaseKey(r.Name)
		require.NoError(t, rdb.Del(t.Context(), key).Err())
		require.NoError(t, rdb.ZAdd(t.Context(), key, redis.Z{Member: ""}).Err())

		_, err := store.Renew(t.Context(), l)
		assert.ErrorIs(t, err, guard.ErrLost, r.Name)
		assert.EqualValues(t, 1, rdb.ZCard(t.Context(), key).Val(), r.Name)
	}
}
