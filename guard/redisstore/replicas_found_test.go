package redisstore_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/guardtest"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// withFoundReplica returns a store without options that waits for the one replica of its server.
func withFoundReplica(t *testing.T, rdb redis.UniversalClient) *redisstore.Store {
	t.Helper()
	s := newStore(t, rdb)
	eventually(t, "the replica confirms", func() bool {
		_, err := s.Acquire(t.Context(), request(newOwner()))
		return err == nil && redisstore.AwaitedReplicas(s) == 1
	})
	return s
}

// inStep waits until that many replicas confirm writes, which can be a second after they have connected.
func inStep(t *testing.T, primary *redistest.Server, replicas int) {
	t.Helper()
	rdb := primary.Client(t, func(o *redis.Options) { o.PoolSize = 1 })
	eventually(t, "the replicas confirm", func() bool {
		return rdb.Publish(t.Context(), "step", "").Err() == nil && rdb.Wait(t.Context(), replicas, time.Second).Val() == int64(replicas)
	})
}

func tries(t *testing.T, g *guard.Guard, name string) {
	t.Helper()
	ran, err := guard.Try(t.Context(), g.Name(name), nothing)
	require.NoError(t, err)
	require.True(t, ran)
}

func TestFoundReplicasKeepTheContract(t *testing.T) {
	t.Parallel()
	primary, _ := replicatedPair(t)
	rdb := primary.Client(t)
	guardtest.Run(t, guardtest.Config{New: func(t *testing.T) guard.Store { return newStore(t, rdb, redisstore.ReplicaTimeout(2*time.Second)) }})
}

// Each store is new, so its request goes out before it knows of the replica. Its second request has a WAIT of its own.
func TestEachAnswerWaitsForTheReplicasThatWereFound(t *testing.T) {
	t.Parallel()
	errOf := func(_ any, err error) error { return err }
	for name, ask := range map[string]func(context.Context, *redisstore.Store, guard.Lease) error{
		"grant": func(ctx context.Context, s *redisstore.Store, _ guard.Lease) error {
			return errOf(s.Acquire(ctx, request(newOwner())))
		},
		"refusal": func(ctx context.Context, s *redisstore.Store, l guard.Lease) error {
			return errOf(s.Acquire(ctx, request(l.Name)))
		},
		"save": func(ctx context.Context, s *redisstore.Store, l guard.Lease) error {
			return errOf(s.Save(ctx, l, guard.Saved{Value: "1", Version: guard.Version{Token: l.Token, Count: 1}, Keep: time.Hour}))
		},
		"cool-down": func(ctx context.Context, s *redisstore.Store, l guard.Lease) error {
			l.Rest = time.Hour
			return s.Release(ctx, l)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			primary, _ := replicatedPair(t)
			held := acquire(t, replicated(t, primary.Client(t)), request("held"))
			p := redistest.NewProxy(t, primary.Addr())
			p.Answer(redistest.Match{Command: "WAIT", Times: -1}, ":0")
			s := newStore(t, p.Client(t))
			for range 2 {
				tooFewReplicas(t, ask(t.Context(), s, held))
			}
		})
	}
}

func TestARenewalWaitsForTheReplicasThatWereFound(t *testing.T) {
	t.Parallel()
	primary, replica := replicatedPair(t)
	s := withFoundReplica(t, primary.Client(t))
	held := acquire(t, s, request("x"))
	replica.Freeze()
	_, err := s.Renew(t.Context(), held)
	tooFewReplicas(t, err)
	require.NoError(t, s.Release(t.Context(), held), "a plain release needs no replica")
}

func TestAUserWhoMayNotWriteCanLoadBesideAReplica(t *testing.T) {
	t.Parallel()
	primary, _, rdb := user(t, "~*", "+@all", "-@write")
	redistest.Replica(t, primary)
	inStep(t, primary, 1)
	s := newStore(t, rdb)
	for range 2 {
		_, err := s.Load(t.Context(), guard.Lease{Request: request("x")})
		require.NoError(t, err)
	}
}

func TestAFirstTryHasTimeForTheStepsThatFollowItsAnswer(t *testing.T) {
	t.Parallel()
	primary, _ := replicatedPair(t)
	for _, command := range []string{"INFO", "WAIT"} {
		p := redistest.NewProxy(t, primary.Addr())
		slow, s := p.HoldReply(redistest.Match{Command: command}), newStore(t, p.Client(t))
		redisstore.PostponeChecks(s)
		time.AfterFunc(1200*time.Millisecond, slow.End)
		tries(t, newGuardOn(t, s), command)
		assert.Equal(t, 1, slow.Count())
	}
}

// The store used to end these steps just before any deadline, and to report that as an outage.
func TestADeadlineInTheStepsThatFollowAnAnswerIsNoOutage(t *testing.T) {
	t.Parallel()
	primary, _ := replicatedPair(t)
	load(t, primary.Client(t))
	for verb, call := range map[string]func(context.Context, guard.Name) error{
		"Do": func(ctx context.Context, n guard.Name) error { return guard.Do(ctx, n, nothing) },
		"Try": func(ctx context.Context, n guard.Name) error {
			_, err := guard.Try(ctx, n, nothing)
			return err
		},
	} {
		for _, command := range []string{"INFO", "WAIT"} {
			t.Run(verb+"/"+command, func(t *testing.T) {
				p := redistest.NewProxy(t, primary.Addr())
				slow, s := p.HoldReply(redistest.Match{Command: command, Times: -1}), newStore(t, p.Client(t))
				defer slow.End()
				redisstore.PostponeChecks(s)
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond) // Less than 250 ms of silence shows no outage.
				defer cancel()
				err := call(ctx, newGuardOn(t, s).Name(verb, command))
				require.ErrorIs(t, err, context.DeadlineExceeded)
				assert.NotErrorIs(t, err, guard.ErrUnavailable)
			})
		}
	}
}

func TestIdempotentOutlastsTheDemandForAReplica(t *testing.T) {
	t.Parallel()
	primary, replica := replicatedPair(t)
	g := newGuardOn(t, withFoundReplica(t, primary.Client(t)))
	replica.Freeze()
	create := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusCreated) }
	route := httpguard.Idempotent(g, httpguard.Header("Caller"), time.Hour)(http.HandlerFunc(create))
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", nil)
	r.Header.Set("Idempotency-Key", `"key"`)
	r.Header.Set("Caller", "ann")
	route.ServeHTTP(w, r)
	assert.Equal(t, http.StatusCreated, w.Code)
}

func TestReplicasZeroSendsNoWait(t *testing.T) {
	t.Parallel()
	primary, _ := replicatedPair(t)
	primary.ResetStats()
	tries(t, newGuardOn(t, newStore(t, primary.Client(t), redisstore.Replicas(0))), "x")
	assert.Zero(t, primary.CommandStats()["wait"])
}

func TestAPlannedFailoverLosesNoGrant(t *testing.T) {
	t.Parallel()
	w := redistest.Sentinel(t, 2, 60_000)
	inStep(t, w.Servers[0], 2)
	g := newGuardOn(t, newStore(t, w.Client(t)))
	ctx, stop := context.WithCancel(t.Context())
	var (
		granted []string
		calls   sync.WaitGroup
	)
	calls.Go(func() {
		for pace := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-pace {
			name := fmt.Sprint("n", len(granted))
			lock, err := guard.Acquire(t.Context(), g.Name(name).With(guard.TTL(time.Hour)))
			if !assert.NoError(t, err) {
				return
			}
			t.Cleanup(func() { _ = lock.Release() })
			granted = append(granted, name)
		}
	})
	eventually(t, "a first grant", func() bool { return len(w.Servers[0].Keys(leaseKey("n1"))) > 0 })
	eventually(t, "the order", func() bool {
		return w.Sentinels[0].Client(t).Do(t.Context(), "SENTINEL", "FAILOVER", redistest.Watched).Err() == nil
	})
	eventually(t, "grants on the new primary", func() bool {
		next := w.Current(0)
		return next != w.Servers[0] && len(next.Keys("lock:")) > len(w.Servers[0].Keys("lock:"))
	})
	stop()
	calls.Wait()
	rdb := w.Current(0).Client(t)
	for _, name := range granted {
		assert.NotEmpty(t, value(t, rdb, leaseKey(name)), name)
	}
}

func TestAnAnswerOfAFormerPrimaryIsNotJudgedByItsSuccessor(t *testing.T) {
	t.Parallel()
	primary, replica := replicatedPair(t)
	p := redistest.NewProxy(t, primary.Addr())
	s := withFoundReplica(t, p.Client(t, redistest.Unhurried))
	require.NoError(t, replica.Client(t).ReplicaOf(t.Context(), "NO", "ONE").Err())

	survey, done := p.HoldRequest(redistest.Match{Command: "INFO"}), make(chan error)
	go func() {
		_, err := s.Acquire(t.Context(), request("x"))
		done <- err
	}()
	survey.Wait(t, 1)
	p.Retarget(replica.Addr())
	p.Reset()
	survey.End()
	require.ErrorContains(t, <-done, "the primary has changed")
	acquire(t, s, request("x"))
}

func TestTryAndCheckOutlastAFailover(t *testing.T) {
	t.Parallel()
	primary, replica := replicatedPair(t)
	p := redistest.NewProxy(t, primary.Addr())
	trying, checking := withFoundReplica(t, p.Client(t)), withFoundReplica(t, p.Client(t))
	primary.Kill()
	require.NoError(t, replica.Client(t).ReplicaOf(t.Context(), "NO", "ONE").Err())
	p.Retarget(replica.Addr())
	p.Reset()
	tries(t, newGuardOn(t, trying), "x")
	require.NoError(t, checking.Check(t.Context()))
}

func TestAPlainClientGivesUpAReplicaThatWasShutDownAtOnce(t *testing.T) {
	t.Parallel()
	primary, replica := replicatedPair(t)
	s := withFoundReplica(t, primary.Client(t))
	replica.Stop()
	acquire(t, s, request("x"))
	assert.Zero(t, redisstore.AwaitedReplicas(s))
}

// Behind Sentinel, the primary sees the same as if the replica had been promoted.
func TestBehindSentinelTryAndCheckOutlastTheDemandForAReplicaThatWasShutDown(t *testing.T) {
	t.Parallel()
	w := redistest.Sentinel(t, 1, 60_000)
	inStep(t, w.Servers[0], 1)
	trying, checking := withFoundReplica(t, w.Client(t)), withFoundReplica(t, w.Client(t))
	w.Servers[1].Stop()
	stopped := time.Now()
	var check sync.WaitGroup
	check.Go(func() { assert.NoError(t, checking.Check(t.Context())) })
	tries(t, newGuardOn(t, trying), "x")
	assert.GreaterOrEqual(t, time.Since(stopped), 3*time.Second)
	check.Wait()
}

func TestAReplicaIsGivenUpAlthoughNoCallerWaitsForTheShortfall(t *testing.T) {
	t.Parallel()
	primary, replica := replicatedPair(t)
	s := withFoundReplica(t, primary.Client(t))
	replica.Freeze()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err := s.Acquire(ctx, request("x"))
	require.ErrorIs(t, err, context.DeadlineExceeded)
	eventually(t, "the replica is given up", func() bool { return redisstore.AwaitedReplicas(s) == 0 })
}

// A rolling restart promotes that replica next.
func TestAReplicaThatIsBackIsDemandedAgainWithinSeconds(t *testing.T) {
	t.Parallel()
	primary, replica := replicatedPair(t)
	s := withFoundReplica(t, primary.Client(t))
	replica.Stop()
	acquire(t, s, request("alone"))

	next := redistest.Replica(t, primary)
	inStep(t, primary, 1)
	redisstore.AgeFacts(s, 3*time.Second)
	acquire(t, s, request("confirmed"))
	next.Freeze()
	_, err := s.Acquire(t.Context(), request("unconfirmed"))
	tooFewReplicas(t, err)
}

// Redis can withhold its stream from a new replica for a second, which the proxy imitates.
func TestTryAndCheckOutlastAReplicaThatHasJustAttached(t *testing.T) {
	t.Parallel()
	primary, _ := replicatedPair(t)
	for _, use := range []func(*redisstore.Store){
		func(s *redisstore.Store) { tries(t, newGuardOn(t, s), "x") },
		func(s *redisstore.Store) { require.NoError(t, s.Check(t.Context())) },
	} {
		p := redistest.NewProxy(t, primary.Addr())
		unconfirmed := p.Answer(redistest.Match{Command: "WAIT", Times: 4}, ":0")
		s := newStore(t, p.Client(t))
		use(s)
		assert.Equal(t, 4, unconfirmed.Count())
		assert.Equal(t, 1, redisstore.AwaitedReplicas(s))
	}
}

func TestWithoutTheRightToWaitTheStoreWorksAndDiagnoseAsksForIt(t *testing.T) {
	t.Parallel()
	primary, admin, rdb := user(t, append(documentedRights(t, ""), "-wait")...)
	redistest.Replica(t, primary)
	inStep(t, primary, 1)
	s := newStore(t, rdb)
	acquire(t, s, request("x"))
	found := s.Diagnose(t.Context())
	require.NoError(t, found.Err())
	assert.Equal(t, guard.Finding{
		Topic: "replicas", Text: "1 connected, 0 must confirm a lock",
		Advice: "allow WAIT, which is +wait in an ACL, or a failover can let a second holder in",
	}, found[len(found)-1])

	require.NoError(t, admin.ACLSetUser(t.Context(), "app", documentedRights(t, "")...).Err())
	redisstore.AgeFacts(s, time.Minute)
	found = s.Diagnose(t.Context())
	assert.Equal(t, guard.Finding{Topic: "replicas", Text: "1 connected, 1 must confirm a lock"}, found[len(found)-1])
}

func TestDiagnoseWarnsOfAReplicaThatWasGivenUp(t *testing.T) {
	t.Parallel()
	primary, replica := replicatedPair(t)
	replica.Freeze()
	found := newStore(t, primary.Client(t)).Diagnose(t.Context())
	require.NoError(t, found.Err())
	assert.Contains(t, found[len(found)-1].Advice, "repair the replica")
}

func TestOnAClusterFoundReplicasConfirmTheKeysOfAHook(t *testing.T) {
	t.Parallel()
	primaries, replicas := redistest.ClusterWithReplicas(t)
	rdb := primaries.Client(t)
	s := newStore(t, rdb, redisstore.ReplicaTimeout(2*time.Second))
	rdb.AddHook(editor{edit: prefixKeys})
	for _, primary := range primaries {
		inStep(t, primary, 1)
	}
	for i := range 12 {
		name := fmt.Sprint("n", i)
		l := acquire(t, s, request(name))
		replica := replicas[slices.Index(primaries, primaries.Of(name))]
		assert.NotEmpty(t, replica.Client(t).Keys(t.Context(), "app:"+leaseKey(name)).Val(), name)
		require.NoError(t, s.Release(t.Context(), l))
	}
	assert.Empty(t, primaries.Keys("lock:"))
	assert.GreaterOrEqual(t, primaries.CommandStats()["wait"], int64(12))

	wrapped := newStore(t, embedding{primaries.Client(t)})
	primaries.ResetStats()
	found := wrapped.Diagnose(t.Context())
	require.NoError(t, found.Err())
	assert.Contains(t, found[len(found)-1].Advice, "*redis.ClusterClient itself")
	assert.Zero(t, primaries.CommandStats()["wait"], "a wrapper would send it to a random node")
}
