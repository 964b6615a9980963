package renew_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

const ms = time.Millisecond

func requireKept(t *testing.T, c *tally) {
	t.Helper()
	time.Sleep(time.Minute)
	require.NotEmpty(t, c.held)
	require.Zero(t, c.lost(), c.String())
}

func TestABurstOfAcquisitionsDoesNotCostAHeldLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuard(t, newServer(100, ms))
		held := new(tally).take(t, g, 1, 1, 0)
		t.Log(new(tally).take(t, g, 1000, 1, 0))
		requireKept(t, held)
	})
}

func TestABurstOfReleasesDoesNotCostAHeldLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuard(t, newServer(100, ms))
		batch := new(tally).take(t, g.Class("batch", guard.TTL(5*time.Minute)), 1, 1000, 0)
		held := new(tally).take(t, g, 1, 1, 0)
		for _, l := range batch.held {
			require.NoError(t, l.Release())
		}
		requireKept(t, held)
	})
}

func TestLongLeasesDoNotCrowdOutAShortOne(t *testing.T) {
	tier.SlowUnderRace(t)
	synctest.Test(t, func(t *testing.T) {
		g := newGuard(t, newServer(100, ms))
		short := new(tally).take(t, g.Class("short", guard.TTL(3*time.Second)), 1, 1, 0)
		t.Log(new(tally).take(t, g.Class("long", guard.TTL(time.Minute)), 4, 2000, 40*ms))
		requireKept(t, short)
	})
}

// The leases need 60 % of the server's capacity.
func TestMixedTTLsWithinTheCapacityAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuard(t, newServer(100, ms))
		new(tally).take(t, g.Class("long", guard.TTL(time.Minute)), 1, 900, 0)
		requireKept(t, new(tally).take(t, g.Class("short", guard.TTL(time.Second)), 1, 5, 50*ms))
	})
}

func TestAFullStoreSurvivesAStall(t *testing.T) {
	tier.SlowUnderRace(t)
	for _, stall := range []time.Duration{time.Second, 2 * time.Second, 3 * time.Second} {
		t.Run(stall.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer(100, ms)
				held := new(tally).take(t, newGuard(t, s), 1, 3000, 10*ms)
				s.occupy(stall)
				requireKept(t, held)
			})
		})
	}
}

func TestAFewLostRequestsAreNotOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(0, ms)
		g := newGuard(t, s)
		new(tally).take(t, g, 100, 30, 0)
		s.mu.Lock()
		s.dropEvery = 101
		s.mu.Unlock()
		time.Sleep(10 * time.Second)
		later := new(tally).take(t, g, 1, 100, 100*ms)
		require.Zero(t, later.overloaded, later.String())
	})
}

func TestADistantStoreWithoutALimitKeepsWhatItGranted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuard(t, newServer(0, 300*ms)).Class("far", guard.TTL(2*time.Second))
		held := new(tally).take(t, g, 3000, 1, 0)
		time.Sleep(2 * time.Second) // New locks may be refused while the window opens.
		later := new(tally).take(t, g, 1, 20, 100*ms)
		require.Zero(t, held.lost()+later.overloaded, "held: %v; later: %v", held, later)
	})
}

// shards renews names of the class "far" more slowly, like a cluster with one distant node.
type shards struct{ guard.Store }

func (s shards) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	if strings.HasPrefix(l.Name, "far") {
		time.Sleep(250 * ms)
	}
	return s.Store.Renew(ctx, l)
}

func TestOneDistantShardIsNotOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuard(t, shards{newServer(0, ms)})
		for _, class := range []string{"near", "far"} {
			new(tally).take(t, g.Class(class, guard.TTL(2*time.Second)), 1, 150, 3*ms)
		}
		later := new(tally).take(t, g, 1, 100, 100*ms)
		require.Zero(t, later.overloaded, later.String())
	})
}

func TestSixteenGuardsOnOneStoreKeepTheirLocks(t *testing.T) {
	tier.SlowUnderRace(t)
	synctest.Test(t, func(t *testing.T) {
		s := newServer(400, ms)
		var all tally
		var wg sync.WaitGroup
		for range 16 {
			g := newGuard(t, s)
			wg.Go(func() { all.take(t, g, 4, 200, 160*ms) })
		}
		wg.Wait()
		requireKept(t, &all)
	})
}
