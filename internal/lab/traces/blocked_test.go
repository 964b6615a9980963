package traces_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/holdfast-go/holdfast/guard"
)

// marked reports whether the lock span of a request has the attribute that the manual's query needs.
func (v viewer) marked(r *request) bool {
	return slices.ContainsFunc(v.byID[r.lockSpan].Attributes(), func(a attribute.KeyValue) bool {
		return a.Key == "distributed_lock.blocked_calls"
	})
}

// clash sends one request for a name to each replica, so that no holder has a waiter in its own process. Some
// waiters give up before the release, and some holders find nobody in the queue when they get the lock.
func (f fleet) clash(t *testing.T, random *rand.Rand, name string) []*request {
	t.Helper()
	requests := make([]*request, len(f.replicas))
	var all sync.WaitGroup
	for i, which := range random.Perm(len(f.replicas)) {
		on := f.replicas[which]
		n, work := on.Name(name), time.Duration(1500+random.IntN(500))*time.Millisecond
		if i > 0 && random.IntN(3) == 0 {
			n = n.Wait(1200 * time.Millisecond)
		}
		all.Go(func() { requests[i] = f.serve(t, on, n, work) })
		time.Sleep(time.Duration(random.IntN(400+1600*i)) * time.Millisecond) // The third may come after the first has left.
	}
	all.Wait()
	return requests
}

// inTurns lets the replicas use a name one after the other, so that nobody waits.
func (f fleet) inTurns(t *testing.T, name string) (requests []*request) {
	t.Helper()
	for _, on := range slices.Repeat(f.replicas, 2) {
		requests = append(requests, f.serve(t, on, on.Name(name), 20*time.Millisecond))
		time.Sleep(50 * time.Millisecond) // The release also reaches a Redlock's slowest node.
	}
	return requests
}

func TestEachHolderThatKeptAnotherReplicaWaitingIsMarked(t *testing.T) {
	const names, rounds = 12, 2
	for store, server := range map[string]server{"Redis": redisServer, "Redlock": redlockServers} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, server, sdktrace.ParentBased(sdktrace.AlwaysSample()))
			clashes, alone := make([][]*request, names*rounds), make([][]*request, names)
			var all sync.WaitGroup
			for name := range names {
				all.Go(func() {
					random := rand.New(rand.NewPCG(uint64(name), 1))
					for round := range rounds {
						clashes[name*rounds+round] = f.clash(t, random, fmt.Sprint("contended-", name))
					}
				})
				all.Go(func() { alone[name] = f.inTurns(t, fmt.Sprint("uncontended-", name)) })
			}
			all.Wait()

			v, culprits := f.viewer(), 0
			for _, clash := range clashes {
				for _, holder := range clash {
					if slices.ContainsFunc(clash, func(waiter *request) bool { return holder.delayOf(waiter) > time.Second }) {
						culprits++
						assert.True(t, v.marked(holder), "a holder on %s", holder.label)
					}
				}
			}
			t.Logf("%d holds have delayed another replica by over a second", culprits)
			require.GreaterOrEqual(t, culprits, names*rounds/2)
			for _, holder := range slices.Concat(alone...) {
				assert.False(t, v.marked(holder), "a holder of an uncontended name on %s", holder.label)
			}
		})
	}
}

// After a refusal the store takes the slower path for that name for a while, which is no sign of a waiter.
func TestAHolderWhoseNameWasContendedBeforeIsNotMarked(t *testing.T) {
	f := newFleet(t, redisServer, sdktrace.ParentBased(sdktrace.AlwaysSample()))
	a, b := f.replicas[0], f.replicas[1]
	lock, err := guard.Acquire(t.Context(), a.Name("order"))
	require.NoError(t, err)
	require.Zero(t, f.serve(t, b, b.Name("order").Wait(0), 0).left)
	require.NoError(t, lock.Release())
	later := f.serve(t, b, b.Name("order"), 0)
	assert.False(t, f.viewer().marked(later))
}
