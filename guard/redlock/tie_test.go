package redlock_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

// site is a node in a zone of its own.
type site struct {
	store      *memstore.Store
	failsAfter atomic.Int64 // Each request fails after this time, unless it is 0.
	slowBy     atomic.Int64 // This is added to each round trip.
}

// route leads from one replica to a site. A request that was sent arrives even if its caller has left.
type route struct {
	guard.Store
	site *site
	trip time.Duration
}

func (r route) send(ctx context.Context, request func(context.Context) error) error {
	answer, failure := make(chan error, 1), (<-chan time.Time)(nil)
	if d := time.Duration(r.site.failsAfter.Load()); d > 0 {
		failure = time.After(d)
	} else {
		oneWay := (r.trip + time.Duration(r.site.slowBy.Load())) / 2
		time.AfterFunc(oneWay, func() {
			err := request(context.WithoutCancel(ctx))
			time.Sleep(oneWay)
			answer <- err
		})
	}
	select {
	case err := <-answer:
		return err
	case <-failure:
		return fmt.Errorf("%w: connection refused", guard.ErrUnavailable)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (r route) lease(ctx context.Context, request func(context.Context) (guard.Lease, error)) (guard.Lease, error) {
	var l guard.Lease
	if err := r.send(ctx, func(ctx context.Context) (err error) { l, err = request(ctx); return err }); err != nil {
		return guard.Lease{}, err
	}
	return l, nil
}

func (r route) Acquire(ctx context.Context, request guard.Request) (guard.Lease, error) {
	return r.lease(ctx, func(ctx context.Context) (guard.Lease, error) { return r.Store.Acquire(ctx, request) })
}

func (r route) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	return r.lease(ctx, func(ctx context.Context) (guard.Lease, error) { return r.Store.Renew(ctx, l) })
}

func (r route) Release(ctx context.Context, l guard.Lease) error {
	return r.send(ctx, func(ctx context.Context) error { return r.Store.Release(ctx, l) })
}

func newSites(n int) (sites []*site) {
	for range n {
		sites = append(sites, &site{store: memstore.New()})
	}
	return sites
}

// replicaAt returns a Guard beside home, from which the other sites are one trip away.
func replicaAt(t *testing.T, home *site, sites []*site, trip time.Duration) *guard.Guard {
	t.Helper()
	var nodes []guard.Store
	for _, s := range sites {
		r := route{Store: s.store, site: s, trip: trip}
		if s == home {
			r.trip = 200 * time.Microsecond
		}
		nodes = append(nodes, r)
	}
	q, err := redlock.New(nodes)
	require.NoError(t, err)
	g := newGuard(t, q)
	t.Cleanup(func() {
		for _, s := range sites {
			s.failsAfter.Store(0)
		}
		time.Sleep(time.Minute) // The background releases end.
	})
	return g
}

// meetNodes lets g learn the round trips of its nodes, or that they have failed.
func meetNodes(t *testing.T, g *guard.Guard) {
	t.Helper()
	require.NoError(t, guard.Do(t.Context(), g.Name("warm"), askEveryNode))
	time.Sleep(2 * time.Second)
}

// tryAtOnce returns how many of the replicas have run.
func tryAtOnce(ctx context.Context, random seeded.Rand, replicas []*guard.Guard) int32 {
	var calls sync.WaitGroup
	var ran atomic.Int32
	for _, g := range replicas {
		late := random.Duration(time.Millisecond)
		calls.Go(func() {
			time.Sleep(late)
			_, _ = guard.Try(ctx, g.Name("x"), func(context.Context) error {
				ran.Add(1)
				time.Sleep(2 * time.Second)
				return nil
			})
		})
	}
	calls.Wait()
	return ran.Load()
}

// degradedFleet returns replicas beside the nodes of a bare majority. Some have known the other nodes before these
// failed, some know of the failure, and some have just started.
func degradedFleet(t *testing.T, random seeded.Rand, nodes int, trip, failsAfter time.Duration) (replicas []*guard.Guard) {
	t.Helper()
	sites, order, majority := newSites(nodes), random.Perm(nodes), nodes/2+1
	for i := range 2 + random.IntN(5) {
		replicas = append(replicas, replicaAt(t, sites[order[i%majority]], sites, trip))
	}
	someMeetNodes := func() {
		for _, g := range replicas {
			if random.IntN(2) == 0 {
				meetNodes(t, g)
			}
		}
	}
	someMeetNodes()
	for _, i := range order[majority:] {
		sites[i].failsAfter.Store(int64(failsAfter))
	}
	someMeetNodes()
	return replicas
}

func TestOneOfSeveralTriesRunsWhileAMinorityIsDown(t *testing.T) {
	const ms = time.Millisecond
	// go-redis reports a refused connection after five dials, which take 400 ms.
	for failure, after := range map[string]time.Duration{"in its grace": ms, "refusing": 400 * ms, "silent": time.Hour} {
		for _, nodes := range []int{3, 5} {
			for _, trip := range []time.Duration{ms, 20 * ms} {
				t.Run(fmt.Sprint(failure, ", ", nodes, " nodes, ", trip), func(t *testing.T) {
					random := seeded.New()
					for fleet := range 15 {
						synctest.Test(t, func(t *testing.T) {
							replicas := degradedFleet(t, random, nodes, trip, after)
							for tick := range 2 {
								assert.EqualValues(t, 1, tryAtOnce(t.Context(), random, replicas), "fleet %d, tick %d", fleet, tick)
								time.Sleep(5 * time.Second)
							}
						})
					}
				})
			}
		}
	}
}

// One node has a lease that nobody will release, so the slow node decides. The lock takes two round trips to it.
func TestASlowNodeDoesNotMakeAFreeNameSeemHeld(t *testing.T) {
	const ms = time.Millisecond
	for title, tc := range map[string]struct{ age, slowBy time.Duration }{
		"a new leftover": {slowBy: 300 * ms},
		"an old one":     {slowBy: 470 * ms, age: time.Second},
	} {
		for leftover := range 2 {
			t.Run(fmt.Sprint(title, " on node ", leftover+1), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					sites := newSites(3)
					g := replicaAt(t, sites[0], sites, ms)
					meetNodes(t, g)
					rival(t, sites[leftover].store, "x", 30*time.Second)
					time.Sleep(tc.age)
					sites[2].slowBy.Store(int64(tc.slowBy))
					ran, err := guard.Try(t.Context(), g.Name("x"), nothing)
					require.NoError(t, err)
					assert.True(t, ran)
				})
			})
		}
	}
}

// On Redis a lease does not age while its token is ahead of the node's clock.
func TestTheLastRoundsHearASlowNodeAlthoughALeftoverLooksNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sites, behind := newSites(2), newFaults()
		behind.acquire = func(context.Context, guard.Request) (guard.Lease, error) {
			return guard.Lease{}, &guard.HeldError{Name: "x", Token: 1, Age: 1, RetryIn: time.Minute}
		}
		q, err := redlock.New([]guard.Store{sites[0].store, behind, route{sites[1].store, sites[1], 100 * time.Millisecond}})
		require.NoError(t, err)
		take(t, q, "x", "a", time.Minute)
		time.Sleep(time.Minute)
	})
}

// If it took the second node, it would tie with that rival again.
func TestAfterATieACallerGivesWayToARivalOnTheFirstNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, q := newQuorum(t, 3)
		nodes[2].mode.Store(refuses)
		nodes[0].acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
			round := nodes[0].acquires.Load()
			if round > 4 {
				return nodes[0].Store.Acquire(ctx, r)
			}
			time.Sleep(time.Millisecond)
			assert.EqualValues(t, 1, nodes[1].acquires.Load(), "only the first round asks the second node")
			return guard.Lease{}, &guard.HeldError{Name: "x", Token: fence.Token(round), Age: 1, RetryIn: time.Minute}
		}
		take(t, q, "x", "a", time.Minute)
		nodes[2].mode.Store(passes)
		time.Sleep(time.Minute)
	})
}

// Neither an earlier stall nor the wait for the rival may keep the others until short work is over.
func TestTheLosersOfATieAreRefusedPromptly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sites := newSites(3)
		sites[2].failsAfter.Store(1)
		sites[1].slowBy.Store(int64(300 * time.Millisecond))
		var replicas []*guard.Guard
		for i := range 4 {
			replicas = append(replicas, replicaAt(t, sites[i%2], sites, time.Millisecond))
			meetNodes(t, replicas[i])
		}
		sites[1].slowBy.Store(0)

		var calls sync.WaitGroup
		var ran atomic.Int32
		for _, g := range replicas {
			calls.Go(func() {
				_, err := guard.Try(t.Context(), g.Name("x"), func(context.Context) error {
					ran.Add(1)
					time.Sleep(40 * time.Millisecond)
					return nil
				})
				assert.NoError(t, err)
			})
		}
		calls.Wait()
		assert.EqualValues(t, 1, ran.Load())
	})
}
