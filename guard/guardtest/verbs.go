package guardtest

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/retry"
)

// startInterval separates the starts of concurrent tests. They open about a hundred stores, whose connections and
// first requests would otherwise come in one burst and delay the renewals of short leases.
const startInterval = 100 * time.Millisecond

// Verbs tests a store through the functions of package guard, as several processes call them. For
// each kind of work a holder dies. Tests of what the store does not offer are skipped.
//
// Without a bubble all tests run at once, since they mostly wait for leases of 2 s to end. So
// c.New and c.Join are called concurrently.
func Verbs(t *testing.T, c Config) {
	var tests sync.WaitGroup
	defer tests.Wait()
	for _, tc := range []struct {
		name string
		f    func(scenario)
	}{
		{"Do and Value exclude others and return the result", scenario.excludes},
		{"Acquire holds beyond its TTL and Try is refused", scenario.holds},
		{"WaitBy ends the wait for a holder here and elsewhere", scenario.givesUpBySchedule},
		{"Do follows a dead holder", func(s scenario) { s.follows(guard.Do) }},
		{"Lead follows a dead leader", func(s scenario) { s.follows(guard.Lead) }},
		{"Holder returns the label and token of the leader", scenario.findsLeader},
		{"Holder returns nobody during a cool-down", scenario.findsNobodyInCoolDown},
		{"WatchHolder yields the successor of a dead leader and then nobody", scenario.watchesLeader},
		{"All follows a dead holder and holds every name", scenario.holdsAll},
		{"All of many names excludes calls with some of them", scenario.excludesOverlappingAlls},
		{"All holds no later name while it waits", scenario.freesLaterNames},
		{"AtMost and Shared admit several and regain a dead holder's permit", scenario.shares},
		{"Save leaves a value to the successor of a dead holder", scenario.resumes},
		{"OncePer runs on one replica even if the job fails", scenario.runsOnce},
		{"OncePer runs again after the cool-down", scenario.runsAgain},
		{"OncePer does not wait for a running job", scenario.skipsRunning},
		{"OncePer runs a job whose holder died before it began", scenario.runsAfterDeadGrant},
		{"OncePer does not repeat the job of a dead runner", scenario.skipsAfterDeadRunner},
		{"OncePer works through an outage", scenario.survivesOutage},
		{"OncePer applies a shorter period at once", scenario.shortensPeriod},
		{"OncePer applies a longer period at once", scenario.lengthensPeriod},
		{"Remember computes one value after a dead holder", scenario.remembers},
		{"Remember caches no error and lets a value expire", scenario.forgets},
		{"job.Run repeats the run of a dead runner on one replica", scenario.repeatsJob},
		{"job.RunDue recognizes a living runner, and an operator pauses the job and repeats the run", scenario.operatesJob},
		{"a job ends the cool-down of OncePer at its first due time", scenario.movesFromOncePer},
		{"a job is repeated after Close, Shutdown and the loss of an inner lock", scenario.repeatsInterruptedJob},
		{"a deadline that ends during a request is no outage", scenario.meetsDeadlines},
		{"Shutdown lets running work take another lock", scenario.shutsDown},
		{"MaxWaiters refuses no reader and no caller of a cached result", scenario.admitsABurst},
	} {
		test := func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute+c.Late)
			defer cancel()
			tc.f(scenario{newSuite(t, c), ctx})
		}
		if c.Bubble == nil {
			tests.Go(func() { t.Run(tc.name, test) })
			time.Sleep(startInterval)
		} else {
			t.Run(tc.name, func(t *testing.T) { c.Bubble(t, test) })
		}
	}
}

func (s scenario) excludes() {
	var inside, highest atomic.Int64
	s.onThreeReplicas(func(r replica) {
		for want := range 3 {
			got, err := guard.Value(s.ctx, r.lock, func(ctx context.Context) (int, error) {
				assert.EqualValues(s, 1, inside.Add(1), "two hold one name")
				defer inside.Add(-1)
				token := int64(fence.From(ctx))
				assert.Greater(s, token, highest.Swap(token))
				time.Sleep(5 * time.Millisecond)
				return want, nil
			})
			assert.NoError(s, err)
			assert.Equal(s, want, got)
		}
		assert.ErrorIs(s, guard.Do(s.ctx, r.lock, func(context.Context) error { return errWork }), errWork)
	})
	s.becomesFree(s.replica().lock)
}

func (s scenario) holds() {
	other := s.replica()
	lock, err := guard.Acquire(s.ctx, s.replica(guard.TTL(shortTTL)).lock)
	require.NoError(s, err)
	s.outlast(shortTTL)
	free := s.try(other.lock)
	require.NoError(s, context.Cause(lock.Context()), "the holder has lost its lease")
	assert.False(s, free, "two hold one name")
	assert.NoError(s, lock.Extend(s.ctx))
	require.NoError(s, lock.Release())
	s.becomesFree(other.lock)
}

func (s scenario) givesUpBySchedule() {
	const pause = 100 * time.Millisecond
	holder := s.replica()
	lock, err := guard.Acquire(s.ctx, holder.lock)
	require.NoError(s, err)
	for _, r := range []replica{holder, s.replica()} {
		began := time.Now()
		n := r.lock.With(guard.WaitBy(retry.Constant(pause).Attempts(3)), guard.Backoff(retry.Default))
		assert.ErrorIs(s, guard.Do(s.ctx, n, func(context.Context) error { return errWork }), guard.ErrHeld)
		assert.GreaterOrEqual(s, time.Since(began), 2*pause)
		require.NoError(s, s.ctx.Err(), "the schedule did not end the wait")
	}
	require.NoError(s, lock.Release())
	s.becomesFree(holder.lock)
}

func (s scenario) follows(verb func(context.Context, guard.Name, work) error) {
	var lock guard.Name
	dead := s.dies(func(r replica, die work) error {
		lock = r.lock
		return verb(s.ctx, lock, die)
	})
	require.ErrorIs(s, verb(s.ctx, s.replica().lock, func(ctx context.Context) error {
		assert.False(s, guard.Holds(dead, lock), "two hold one name")
		assert.Greater(s, fence.From(ctx), fence.From(dead))
		return errWork
	}), errWork)
	<-dead.Done()
	assert.ErrorIs(s, context.Cause(dead), guard.ErrLost)
}

func (s scenario) shares() {
	two, reader, writer := s.replica(guard.AtMost(2)), s.replica(guard.Shared()), s.replica()
	if s.config.NoPlaces {
		require.ErrorIs(s, guard.Do(s.ctx, two.lock, succeed), guard.ErrUnsupported)
		require.ErrorIs(s, guard.Do(s.ctx, reader.lock, succeed), guard.ErrUnsupported)
		return
	}
	require.NoError(s, guard.Do(s.ctx, two.lock, func(context.Context) error {
		s.dies(func(r replica, die work) error { return guard.Do(s.ctx, r.lock, die) }, guard.AtMost(2))
		return guard.Do(s.ctx, two.lock, func(context.Context) error {
			assert.False(s, s.try(s.replica(guard.AtMost(2)).lock), "three hold two permits")
			assert.False(s, s.try(writer.lock), "a writer joins shared holders")
			assert.True(s, s.try(reader.lock))
			return nil
		})
	}))
	s.becomesFree(writer.lock)
}

func (s scenario) resumes() {
	n := s.replica().lock
	if _, ok := s.findSaver(); !ok {
		err := guard.Do(s.ctx, n, func(ctx context.Context) error { return guard.Save(ctx, n, time.Hour, 1) })
		require.ErrorIs(s, err, guard.ErrUnsupported)
		return
	}
	loads := func(ctx context.Context, want int) {
		s.Helper()
		got, ok, err := guard.Load[int](ctx, n)
		require.NoError(s, err)
		assert.Equal(s, want, got)
		assert.Equal(s, want != 0, ok)
	}
	loads(s.ctx, 0)
	s.dies(func(r replica, die work) error {
		return guard.Do(s.ctx, r.lock, func(ctx context.Context) error {
			assert.NoError(s, guard.Save(ctx, r.lock, time.Hour, 1))
			return die(ctx)
		})
	})
	require.NoError(s, guard.Do(s.ctx, n, func(ctx context.Context) error {
		assert.ErrorIs(s, guard.Save(s.ctx, n, time.Hour, 3), guard.ErrInvalid)
		assert.ErrorIs(s, guard.Save(ctx, n, time.Hour, largestValue()), guard.ErrInvalid)
		loads(ctx, 1)
		return guard.Save(ctx, n, time.Hour, 2)
	}))
	loads(s.ctx, 2)
	require.NoError(s, guard.Do(s.ctx, n, func(ctx context.Context) error { return guard.Delete(ctx, n) }))
	loads(s.ctx, 0)
}
