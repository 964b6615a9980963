package cas_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
)

// racer is a process whose next write is overtaken by a rival's action, and that may die with that write.
type racer struct {
	posting
	rival, afterwards atomic.Pointer[func()]
	dies, dead        atomic.Bool
}

func newRacer(t *testing.T, s *server) (*racer, *cas.Store) {
	r := new(racer)
	r.link = link{server: s, beforeWrite: func() {
		if f := r.rival.Swap(nil); f != nil {
			(*f)()
			r.dead.Store(r.dies.Load())
		}
	}}
	return r, open(t, r)
}

func (r *racer) losesTo(f func()) { r.rival.Store(&f) }

func (r *racer) Read(ctx context.Context, name string) (cas.Row, error) {
	if r.dead.Load() {
		return cas.Row{}, errDead
	}
	if r.rival.Load() == nil {
		if f := r.afterwards.Swap(nil); f != nil {
			(*f)()
		}
	}
	return r.posting.Read(ctx, name)
}

// giveUp is the write of a waiter that leaves.
func giveUp(t *testing.T, s guard.Store) {
	assert.NoError(t, s.Release(t.Context(), guard.Lease{Request: request("x")}))
}

func TestABreakThatLosesToTheHoldersReleaseReportsThatTheGrantWasOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		holder := s.client(t, 0)
		l := acquire(t, holder, request("x"))
		race, operator := newRacer(t, s)
		race.losesTo(func() { assert.NoError(t, holder.Release(t.Context(), l)) })
		assert.ErrorIs(t, operator.Break(t.Context(), "x", l.Token), guard.ErrLost)
	})
}

func TestOnlyOneOfTwoBreaksSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		l := acquire(t, s.client(t, 0), request("x"))
		race, operator := newRacer(t, s)
		race.losesTo(func() { assert.NoError(t, s.client(t, 0).Break(t.Context(), "x", l.Token)) })
		assert.ErrorIs(t, operator.Break(t.Context(), "x", l.Token), guard.ErrLost)
	})
}

func TestAPostedValueIsNotServedBeyondItsKeep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keep = time.Second
		s := newServer()
		other := s.client(t, 0)
		race, store := newRacer(t, s)
		ctx, kill := context.WithTimeout(t.Context(), time.Millisecond)
		defer kill()
		_, _ = guard.Remember(ctx, lockOn(t, store), keep, func(context.Context) (time.Time, error) {
			race.dies.Store(true)
			race.losesTo(func() { giveUp(t, other) })
			return time.Now(), nil
		})
		time.Sleep(20 * time.Second)
		made, err := guard.Remember(t.Context(), lockOn(t, other), keep, func(context.Context) (time.Time, error) { return time.Now(), nil })
		require.NoError(t, err)
		assert.LessOrEqual(t, time.Since(made), keep, "the age of the value")
	})
}

func TestAPostedCoolDownDoesNotBeginWithTheNextCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		other := s.client(t, 0)
		race, store := newRacer(t, s)
		l := acquire(t, store, request("x"))
		l.Rest = 50 * time.Second
		race.dies.Store(true)
		race.losesTo(func() { giveUp(t, other) })
		require.Error(t, store.Release(t.Context(), l))
		time.Sleep(55 * time.Second)
		_, _ = other.Acquire(t.Context(), request("x"))
		time.Sleep(10 * time.Second) // Both the lease and the cool-down are over.
		holders, _, err := other.Inspect(t.Context(), "x")
		require.NoError(t, err)
		for _, h := range holders {
			assert.False(t, h.Rests, "a cool-down with %v left", h.RetryIn)
		}
	})
}

// The waiter's note follows that of the release, so nothing starts its turn.
func TestAKilledWaiterDoesNotRefuseATryLongAfterTheRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		other := s.client(t, 0)
		holderRace, holder := newRacer(t, s)
		waiterRace, waiter := newRacer(t, s)
		r := request("x")
		r.TTL = time.Hour
		l := acquire(t, other, r)

		read, posted := make(chan struct{}), make(chan struct{})
		var waiting sync.WaitGroup
		waiterRace.dies.Store(true)
		waiterRace.losesTo(func() { close(read); <-posted })
		post := sync.OnceFunc(func() { close(posted); waiting.Wait() })
		waiting.Go(func() {
			r := request("x")
			r.Queue = true
			_, _ = waiter.Acquire(t.Context(), r)
		})
		<-read
		holderRace.losesTo(func() { giveUp(t, other) })
		holderRace.afterwards.Store(&post)
		require.NoError(t, holder.Release(t.Context(), l))

		post()
		time.Sleep(50 * time.Minute)
		ran, err := guard.Try(t.Context(), lockOn(t, other), nothing)
		require.NoError(t, err)
		assert.True(t, ran, "the name has been free for 50 minutes")
	})
}

func TestAStoredValueIsNotReportedAsLostAfterItsCoolDownWasBroken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		other := s.client(t, 0)
		race, store := newRacer(t, s)
		l := acquire(t, store, request("x"))
		l.Rest, l.Value = time.Hour, "1"
		var served bool
		race.losesTo(func() { giveUp(t, other) })
		race.afterwards.Store(new(func() {
			_, err := other.Acquire(t.Context(), request("x"))
			if held, _ := errors.AsType[*guard.HeldError](err); held.Value == l.Value {
				served = true
				assert.NoError(t, other.Break(t.Context(), "x", l.Token))
			}
		}))
		assert.NoError(t, store.Release(t.Context(), l), "the value was served: %v", served)
	})
}

// Two Guards share a store. The first one's grant exists only in a write that loses.
func TestATryIsNotRefusedForAGrantThatIsNeverStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		other := s.client(t, 0)
		race, store := newRacer(t, s)
		giveUp(t, other)
		first, cancel := context.WithCancel(t.Context())
		defer cancel()
		var all sync.WaitGroup
		var refusal error
		// Both calls arrive during another request, so they share the next attempt.
		race.losesTo(func() {
			all.Go(func() { _, _ = store.Acquire(first, request("x")) })
			synctest.Wait()
			all.Go(func() { _, refusal = store.Acquire(t.Context(), request("x")) })
			synctest.Wait()
			race.losesTo(func() { cancel(); synctest.Wait(); giveUp(t, other) })
		})
		giveUp(t, store)
		all.Wait()
		row, err := link{server: s}.Read(t.Context(), "x")
		require.NoError(t, err)
		assert.NoError(t, refusal, "the highest token ever granted is %d", row.Highest)
	})
}

// The rival has come and gone between the waiter's read and its write.
func TestAWaiterOnKubernetesIsNotRefusedAFreeName(t *testing.T) {
	onKubernetes(t, func(f fleet) {
		near, far := f.start(0), f.start(100*time.Millisecond)
		require.NoError(f, guard.Do(f.Context(), near.Name("x"), nothing))
		require.NoError(f, guard.Do(f.Context(), far.Name("warm"), nothing))
		time.AfterFunc(100*time.Millisecond, func() { assert.NoError(f, guard.Do(f.Context(), near.Name("x"), nothing)) })
		r := request("x")
		r.Queue = true
		_, err := far.store.Acquire(f.Context(), r)
		assert.NoError(f, err)
	})
}

// The only grant is the Try's own, which has run out during one slow read.
func TestATryIsNotRefusedForItsOwnPostedGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		other := s.client(t, 0)
		race, store := newRacer(t, s)
		giveUp(t, other)
		race.losesTo(func() { giveUp(t, other); race.losesTo(func() { giveUp(t, other) }) })
		race.afterwards.Store(new(func() { giveUp(t, other); time.Sleep(300 * time.Millisecond) }))
		ran, err := guard.Try(t.Context(), lockOn(t, store, guard.TTL(200*time.Millisecond)), nothing)
		assert.True(t, ran || err != nil, "skipped, although nobody else has held the name")
	})
}

func TestAPostedReleaseReportsABreakAlthoughManyWaitersGiveUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		other := s.client(t, 0)
		l := acquire(t, other, request("x"))
		race, store := newRacer(t, s)
		race.losesTo(func() { assert.NoError(t, other.Break(t.Context(), "x", l.Token)) })
		race.afterwards.Store(new(func() {
			for range 17 {
				time.Sleep(time.Millisecond)
				giveUp(t, other)
			}
		}))
		assert.ErrorIs(t, store.Release(t.Context(), l), guard.ErrLost)
	})
}

// The rival holds the name for no time at all, between the read and the write of the Try.
func TestATryOnKubernetesRunsIfTheNameIsFreeAtEachOfItsReads(t *testing.T) {
	onKubernetes(t, func(f fleet) {
		near, far := f.start(0), f.start(100*time.Millisecond)
		require.NoError(f, guard.Do(f.Context(), near.Name("x"), nothing))
		require.NoError(f, guard.Do(f.Context(), far.Name("warm"), nothing))
		time.AfterFunc(100*time.Millisecond, func() { assert.NoError(f, guard.Do(f.Context(), near.Name("x"), nothing)) })
		ran, err := guard.Try(f.Context(), far.Name("x"), nothing)
		require.NoError(f, err)
		assert.True(f, ran)
	})
}
