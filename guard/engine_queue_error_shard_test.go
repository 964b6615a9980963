package guard_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

const (
	farTrip  = 100 * time.Millisecond
	tooShort = farTrip - time.Millisecond // It is a deadline that the shard "far" misses although it is healthy.
)

// threeShards is a store that does not say which shards it has, like one behind a proxy. The first part of a
// name chooses the shard: "near" answers at once, "far" after farTrip, and "dead" not before it has recovered.
type threeShards struct {
	*memstore.Store
	recovered          atomic.Bool
	releasing, busiest atomic.Int32 // These count the releases on their way, now and at most.
	released           atomic.Int32
}

func shardOf(name string) string {
	shard, _, _ := strings.Cut(name, "/")
	return shard
}

func (s *threeShards) reach(ctx context.Context, name string) error {
	shard := shardOf(name)
	if shard == "near" {
		return nil
	}
	if shard == "dead" && !s.recovered.Load() {
		return hang(ctx)
	}
	select {
	case <-time.After(farTrip):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *threeShards) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	if err := s.reach(ctx, r.Name); err != nil {
		return guard.Lease{}, err
	}
	return s.Store.Acquire(ctx, r)
}

func (s *threeShards) Release(ctx context.Context, l guard.Lease) error {
	s.busiest.Store(max(s.busiest.Load(), s.releasing.Add(1)))
	defer s.releasing.Add(-1)
	if err := s.reach(ctx, l.Name); err != nil {
		return err
	}
	s.released.Add(1)
	return s.Store.Release(ctx, l)
}

func (s *threeShards) Inspect(ctx context.Context, name string) (holders, queue []guard.State, err error) {
	if err := s.reach(ctx, name); err != nil {
		return nil, nil, err
	}
	return s.Store.Inspect(ctx, name)
}

// namedShards says which shard has a name, as a Redis Cluster does.
type namedShards struct{ *threeShards }

func (namedShards) Shard(name string) string { return shardOf(name) }

// partialOutage is a Guard on threeShards.
type partialOutage struct {
	*guard.Guard
	t     *testing.T
	store *threeShards
}

func inPartialOutage(t *testing.T, named bool, f func(t *testing.T, o partialOutage)) {
	bubble(t, func(t *testing.T) {
		shards := &threeShards{Store: memstore.New()}
		store := guard.Store(shards)
		if named {
			store = namedShards{shards}
		}
		o := partialOutage{newGuard(t, store), t, shards}
		f(t, o)
		shards.recovered.Store(true)
		time.Sleep(10 * time.Minute)
		require.NoError(t, o.Close(t.Context()))
	})
}

func (o partialOutage) useNearShard() {
	require.NoError(o.t, guard.Do(o.t.Context(), o.Name("near", "a"), nothing))
}

func (o partialOutage) try(shard string, id int, limit time.Duration) error {
	return doWithin(o.t.Context(), limit, o.Name(shard, strconv.Itoa(id)))
}

func (o partialOutage) read(shard string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(o.t.Context(), limit)
	defer cancel()
	_, _, err := guard.Holder(ctx, o.Name(shard, "a"))
	return err
}

func TestALastingOutageOfOneShardShowsForItsNamesAlone(t *testing.T) {
	for _, named := range []bool{false, true} {
		for _, names := range []int{1, 50} {
			t.Run(fmt.Sprintf("shards named: %v, %d names", named, names), func(t *testing.T) {
				inPartialOutage(t, named, func(t *testing.T, o partialOutage) {
					for i := range 300 {
						o.useNearShard()
						dead := o.try("dead", i%names, 200*time.Millisecond)
						require.ErrorIs(t, dead, context.DeadlineExceeded)
						if i >= max(names, 2) {
							require.ErrorIs(t, dead, guard.ErrUnavailable, "call %d", i)
						}
						o.useNearShard()
						far := o.try("far", 0, tooShort)
						require.ErrorIs(t, far, context.DeadlineExceeded)
						require.NotErrorIs(t, far, guard.ErrUnavailable, "call %d", i)
					}
				})
			})
		}
	}
}

func TestADeadShardInterruptsWorkWithAShortWait(t *testing.T) {
	inPartialOutage(t, false, func(t *testing.T, o partialOutage) {
		verdict := func(shard string) guard.Verdict {
			o.useNearShard()
			return guard.Classify(t.Context(), guard.Do(t.Context(), o.Name(shard, "a").Wait(tooShort), nothing))
		}
		assert.Equal(t, guard.Failed, verdict("dead"), "one short wait shows nothing")
		time.Sleep(250 * time.Millisecond)
		assert.Equal(t, guard.Interrupted, verdict("dead"))
		assert.Equal(t, guard.Failed, verdict("far"))
	})
}

// No call is answered here, so only the background releases show that the shard "far" is healthy.
func TestTheWaitsForADeadNameDoNotCountAgainstOthers(t *testing.T) {
	for _, named := range []bool{false, true} {
		inPartialOutage(t, named, func(t *testing.T, o partialOutage) {
			require.Error(t, o.try("dead", 0, time.Millisecond))
			synctest.Wait()
			o.useNearShard()
			for i := range 100 {
				require.ErrorIs(t, o.try("dead", 0, time.Second), guard.ErrUnavailable)
				for range 5 {
					require.NotErrorIs(t, o.try("far", 0, tooShort), guard.ErrUnavailable, "round %d, shards named: %v", i, named)
				}
			}
		})
	}
}

func TestANamedShardIsDownForNamesThatAreNewAndForReads(t *testing.T) {
	inPartialOutage(t, true, func(t *testing.T, o partialOutage) {
		require.NotErrorIs(t, o.try("dead", 0, 200*time.Millisecond), guard.ErrUnavailable)
		time.Sleep(time.Second)
		for id := 1; id < 100; id++ {
			o.useNearShard()
			require.ErrorIs(t, o.try("dead", id, 200*time.Millisecond), guard.ErrUnavailable)
			require.ErrorIs(t, o.read("dead", tooShort), guard.ErrUnavailable)
			require.NotErrorIs(t, o.try("far", id, tooShort), guard.ErrUnavailable)
			require.NotErrorIs(t, o.read("far", tooShort), guard.ErrUnavailable)
		}
	})
}

// A read leaves no background release whose answer would show that its shard is healthy.
func TestImpatientReadsDoNotBlameAHealthyShard(t *testing.T) {
	inPartialOutage(t, true, func(t *testing.T, o partialOutage) {
		for range 100 {
			o.useNearShard()
			require.NotErrorIs(t, o.read("far", tooShort), guard.ErrUnavailable)
		}
	})
}

func TestAShardThatHasRecoveredIsNoLongerBlamed(t *testing.T) {
	for _, named := range []bool{false, true} {
		inPartialOutage(t, named, func(t *testing.T, o partialOutage) {
			for i := range 40 {
				o.useNearShard()
				require.Error(t, o.try("dead", i%10, tooShort))
			}
			require.ErrorIs(t, o.try("dead", 0, tooShort), guard.ErrUnavailable)
			o.store.recovered.Store(true)
			time.Sleep(5 * time.Second)
			assert.Zero(t, guard.Suspects(o.Guard))
			assert.NotErrorIs(t, o.try("dead", 0, tooShort), guard.ErrUnavailable)
		})
	}
}

func TestAReleaseThatWasGivenUpIsNoLongerEvidence(t *testing.T) {
	bubble(t, func(t *testing.T) {
		link := acrossLink(memstore.New(), always(farTrip))
		g := newGuard(t, link)
		require.NoError(t, guard.Do(t.Context(), g.Name("a"), func(context.Context) error { link.mode.Store(frozen); return nil }))
		time.Sleep(45 * time.Second) // The lease has ended by itself.
		link.mode.Store(passes)
		require.NoError(t, guard.Do(t.Context(), g.Name("b"), nothing))
		assert.NotErrorIs(t, doWithin(t.Context(), tooShort, g.Name("a")), guard.ErrUnavailable)
		require.NoError(t, g.Close(t.Context()))
	})
}

func TestOneDeadNameGetsOnePromptRelease(t *testing.T) {
	inPartialOutage(t, false, func(t *testing.T, o partialOutage) {
		for range 100 {
			require.Error(t, o.try("dead", 0, 10*time.Millisecond))
		}
		assert.EqualValues(t, 1, o.store.busiest.Load())
	})
}

func TestAPromptReleaseThatFailsIsRepeated(t *testing.T) {
	inPartialOutage(t, false, func(t *testing.T, o partialOutage) {
		for id := range 5 {
			require.Error(t, o.try("dead", id, 10*time.Millisecond))
		}
		time.Sleep(3 * time.Second)
		o.store.recovered.Store(true)
		time.Sleep(5 * time.Second)
		assert.EqualValues(t, 5, o.store.released.Load())
	})
}

func TestEvidenceAboutManyNamesIsBounded(t *testing.T) {
	tier.SlowUnderRace(t)
	inPartialOutage(t, false, func(t *testing.T, o partialOutage) {
		const callers = 20
		var all sync.WaitGroup
		for caller := range callers {
			all.Go(func() {
				for i := range 500 {
					assert.Error(t, o.try("dead", i*callers+caller, 200*time.Millisecond+time.Duration(caller)))
				}
			})
		}
		all.Wait()
		assert.Equal(t, 1024, guard.Suspects(o.Guard))
		assert.LessOrEqual(t, o.store.busiest.Load(), int32(17), "releases at a time")
	})
}

type panickingShards struct{ *threeShards }

func (panickingShards) Shard(string) string { panic("a bug") }

func TestAPanicOfShardCostsNoCall(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, panickingShards{&threeShards{Store: memstore.New()}})
		require.ErrorIs(t, doWithin(t.Context(), tooShort, g.Name("far", "a")), context.DeadlineExceeded)
		require.NoError(t, guard.Do(t.Context(), g.Name("far", "a"), nothing))
		require.NoError(t, g.Close(t.Context()))
	})
}
