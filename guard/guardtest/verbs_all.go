package guardtest

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

// manyNames is enough for All to request two rounds of names together.
const manyNames = 24

// manyNamesOf returns names of r in the order in which All takes them.
func (s scenario) manyNamesOf(r replica) []guard.Name {
	names := make([]guard.Name, manyNames)
	for i := range names {
		names[i] = r.Name(s.name, strconv.Itoa(100+i))
	}
	return names
}

func (s scenario) holdsAll() {
	names := func(r replica) []guard.Name { return []guard.Name{r.Name(s.name, "second"), r.lock} }
	dead := s.dies(func(r replica, die work) error { return guard.All(s.ctx, names(r), die) })
	others := names(s.replica())
	require.NoError(s, guard.All(s.ctx, names(s.replica()), func(ctx context.Context) error {
		for _, n := range others {
			assert.False(s, s.try(n), "two hold one name")
			assert.Greater(s, fence.For(ctx, n.String()), fence.For(dead, n.String()))
		}
		return nil
	}))
	for _, n := range others {
		s.becomesFree(n)
	}
}

// The replicas begin at different names, so each asks early for names that another holds or waits for.
func (s scenario) excludesOverlappingAlls() {
	var inside, highest [manyNames]atomic.Int64
	var replicas atomic.Int32
	s.onThreeReplicas(func(r replica) {
		first := 3 * int(replicas.Add(1)-1)
		names := s.manyNamesOf(r)
		for range 2 {
			assert.NoError(s, guard.All(s.ctx, names[first:], func(ctx context.Context) error {
				for i := first; i < manyNames; i++ {
					assert.EqualValues(s, 1, inside[i].Add(1), "two hold one name")
					token := int64(fence.For(ctx, names[i].String()))
					assert.Greater(s, token, highest[i].Swap(token))
				}
				time.Sleep(5 * time.Millisecond)
				for i := first; i < manyNames; i++ {
					inside[i].Add(-1)
				}
				return nil
			}))
		}
	})
	for _, n := range s.manyNamesOf(s.replica()) {
		s.becomesFree(n)
	}
}

// The holder of an earlier name can go on to all later ones, although All has asked for them early.
func (s scenario) freesLaterNames() {
	const held = 3
	others := s.manyNamesOf(s.replica())
	lock, err := guard.Acquire(s.ctx, others[held])
	require.NoError(s, err)
	waits := make(firstWait, 1)
	names, returned := s.manyNamesOf(s.replica(guard.Observe(waits))), make(chan error, 1)
	go func() { returned <- guard.All(s.ctx, names, succeed) }()
	select {
	case <-waits:
	case err := <-returned:
		s.Fatalf("All has returned %v while another holds a name", err)
	}
	for _, n := range others[held+1:] {
		s.becomesFree(n)
	}
	assert.False(s, s.try(others[held-1]), "All has not kept an earlier name")
	require.NoError(s, lock.Release())
	require.NoError(s, <-returned)
}

// firstWait is an observer that gets a value once a call waits for a holder. It needs room for one.
type firstWait chan struct{}

func (firstWait) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }
func (firstWait) End(context.Context, guard.Outcome)                      {}

func (w firstWait) Event(_ context.Context, e guard.Event) {
	if e.Kind != guard.Waiting {
		return
	}
	select {
	case w <- struct{}{}:
	default:
	}
}
