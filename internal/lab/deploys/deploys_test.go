// Package deploys_test replaces the replicas of a service under load, as the manual's shutdown recipe does.
// The HTTP and gRPC servers are real, and run on connections in memory and in virtual time.
package deploys_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

const (
	deploys  = 200
	replicas = 3
	clients  = 12
	keys     = 4 // Requests often wait for each other.
)

func TestNoAcceptedRequestIsCutOrRefused(t *testing.T) {
	for name, r := range map[string]recipe{
		"independent servers": {track: true, shutdown: (*guard.Guard).ShutdownWith},
		"a gateway":           {track: true, gateway: true, inOrder: true, shutdown: (*guard.Guard).ShutdownWith},
	} {
		t.Run(name, func(t *testing.T) { deployRepeatedly(t, r) })
	}
}

func deployRepeatedly(t *testing.T, r recipe) {
	var sum tally
	for i := range uint64(deploys) {
		seed := seeded.Seed() + i
		got := deploy(t, seed, r)
		assert.Empty(t, got.failures, "seed %d", seed)
		sum.accepted += got.accepted
		sum.drained += got.drained
	}
	t.Logf("%d requests were accepted, and %d of them finished during a shutdown", sum.accepted, sum.drained)
	assert.Greater(t, sum.drained, deploys*replicas)
}

func TestEachPartOfTheRecipeIsNeeded(t *testing.T) {
	sideBySide := func(g *guard.Guard, ctx context.Context, stops ...func(context.Context) error) error {
		var servers sync.WaitGroup
		defer servers.Wait()
		for _, stop := range stops {
			servers.Go(func() { assert.NoError(t, stop(ctx)) })
		}
		return g.Shutdown(ctx)
	}
	for name, r := range map[string]recipe{
		"without Track":        {shutdown: (*guard.Guard).ShutdownWith},
		"without ShutdownWith": {track: true, shutdown: sideBySide},
		"without an order":     {track: true, gateway: true, shutdown: (*guard.Guard).ShutdownWith},
	} {
		var failures []string
		for seed := uint64(1); seed <= deploys && failures == nil; seed++ {
			failures = deploy(t, seed, r).failures
		}
		assert.NotEmpty(t, failures, name)
	}
}

// request is what a client has chosen, and what the service has done with it.
type request struct {
	id, route, order, account string
	delay, work               time.Duration // before it reaches Track, and under each lock

	accepted atomic.Bool
	steps    atomic.Int32
}

type tally struct {
	accepted, drained int
	failures          []string
}

// fleet is one service with its clients.
type fleet struct {
	t        *testing.T
	recipe   recipe
	store    distant
	replicas [replicas]atomic.Pointer[replica]
	requests sync.Map // It has each *request by its id.

	mu    sync.Mutex
	tally tally
}

// deploy replaces each replica in turn. Clients go on sending to a replica until it has stopped.
func deploy(t *testing.T, seed uint64, r recipe) (result tally) {
	synctest.Test(t, func(t *testing.T) {
		random := seeded.Rand{Rand: rand.New(rand.NewPCG(seed, clients))}
		f := &fleet{t: t, recipe: r, store: distant{memstore.New(), random.Duration(20 * time.Millisecond)}}
		for i := range replicas {
			f.replicas[i].Store(f.start())
		}
		loaded, unload := context.WithCancel(t.Context())
		var load sync.WaitGroup
		for id := range uint64(clients) {
			load.Go(func() { f.client(loaded, id, seeded.Rand{Rand: rand.New(rand.NewPCG(seed, id))}) })
		}
		for i := range replicas {
			time.Sleep(random.Duration(time.Second))
			f.replicas[i].Load().stop()
			f.replicas[i].Store(f.start())
		}
		unload()
		load.Wait()
		for i := range replicas {
			f.replicas[i].Load().stop()
		}
		assert.NoError(t, f.store.List(t.Context(), func(s guard.State) bool { return assert.Fail(t, "a name is still taken", s.Name) }))
		result = f.tally
	})
	return result
}

func (f *fleet) client(loaded context.Context, id uint64, random seeded.Rand) {
	for n := 0; loaded.Err() == nil; n++ {
		r := &request{
			id: fmt.Sprint(id, "-", n), route: routes[random.IntN(len(routes))],
			order: strconv.Itoa(random.IntN(keys)), account: strconv.Itoa(random.IntN(keys)),
			delay: random.Duration(20 * time.Millisecond), work: random.Duration(150 * time.Millisecond),
		}
		f.requests.Store(r.id, r)
		to := f.replicas[random.IntN(replicas)].Load()
		err := to.send(r)
		f.judge(r, err, to.stopping.Load())
		time.Sleep(random.Duration(100 * time.Millisecond))
	}
}

func (f *fleet) judge(r *request, err error, duringShutdown bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !r.accepted.Load() && duringShutdown { // The server no longer listened.
		return
	}
	f.tally.accepted++
	if duringShutdown {
		f.tally.drained++
	}
	if steps := r.steps.Load(); err != nil || steps != 2 {
		f.tally.failures = append(f.tally.failures, fmt.Sprintf("request %s for %s has made %d steps: %v", r.id, r.route, steps, err))
	}
}

// distant is a store whose grants and releases take some time.
type distant struct {
	*memstore.Store
	trip time.Duration
}

func (s distant) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	defer time.Sleep(s.trip)
	return s.Store.Acquire(ctx, r)
}

func (s distant) Release(ctx context.Context, l guard.Lease) error {
	time.Sleep(s.trip)
	return s.Store.Release(ctx, l)
}
