package job_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
	"github.com/holdfast-go/holdfast/retry"
)

const (
	historyHours = 8
	nextRead     = 5*time.Minute + 5*time.Second // An idle replica has read the record by then.
)

// archive is a store that keeps a copy of each record.
type archive struct {
	volatile

	mu      sync.Mutex
	records []string
}

func (a *archive) Save(ctx context.Context, l guard.Lease, s guard.Saved) (guard.Version, error) {
	a.mu.Lock()
	a.records = append(a.records, s.Value)
	a.mu.Unlock()
	return a.volatile.Save(ctx, l, s)
}

func (a *archive) saved() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.records)
}

// story is a seeded history of an hourly job with two replicas. The same seed plays the same history.
type story struct {
	*fleet
	store         *archive
	first, second *member
}

func inStory(t *testing.T, seed uint64, test func(*testing.T, *story)) {
	t.Helper()
	inFleet(t, func(t *testing.T, f *fleet) {
		s := &story{fleet: f, store: &archive{}}
		s.store.data.Store(memstore.New())
		f.store = s.store
		s.play(seed)
		test(t, s)
	})
}

// play ends at 26 minutes past an hour, when both replicas have read the last record. Nothing is due until
// a retry at 51 minutes past.
func (s *story) play(seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	option := []job.Option{job.AtMostOnce(), job.Retry(retry.Constant(50 * time.Minute))}[random.IntN(2)]
	flaky := func(context.Context, time.Time) error {
		minute := uint64(time.Since(s.start) / time.Minute)
		time.Sleep(time.Minute)
		return []error{nil, assert.AnError}[rand.New(rand.NewPCG(seed, minute)).IntN(2)]
	}
	s.first, s.second = s.run(hourly, flaky, option), s.run(hourly, flaky, option)
	ctx, n := s.t.Context(), s.member().name
	// A manual run may fail and Repeat may find nothing, which is part of the history.
	operations := []func(){
		func() { require.NoError(s.t, job.Pause(ctx, n)) },
		func() { require.NoError(s.t, job.Resume(ctx, n)) },
		func() { require.NoError(s.t, job.Resume(ctx, n)) },
		func() { _ = job.RunNow(ctx, n, flaky) },
		func() { _ = job.Repeat(ctx, n, time.Time{}, flaky) },
		func() {},
	}
	for hour := range historyHours {
		if random.IntN(2*historyHours) == 0 {
			s.at(fmt.Sprintf("%dh3m", hour))
			require.NoError(s.t, job.Forget(ctx, n))
		}
		for _, minute := range []int{10, 18} {
			s.at(fmt.Sprintf("%dh%dm", hour, minute))
			operations[random.IntN(len(operations))]()
		}
	}
	s.at(fmt.Sprintf("%dh26m", historyHours-1))
}

// laterCalls returns the due times that run in the rest of this hour and in the next two.
func (s *story) laterCalls(before int) []string {
	s.at(fmt.Sprintf("%dh", historyHours+2))
	return s.called()[before:]
}

// returnTo fails over to a record, or to an empty store, and lets each replica merge in turn.
func (s *story) returnTo(record string, otherWriter bool) {
	t, before := s.t, s.stored().Job
	s.first.cut.Store(true)
	s.second.cut.Store(true)
	s.store.data.Store(memstore.New())
	if record != "" {
		s.plant(record)
	}
	if otherWriter {
		require.ErrorIs(t, job.RunNow(t.Context(), s.member().name, failing), assert.AnError)
	}

	s.first.cut.Store(false)
	time.Sleep(nextRead)
	after := s.stored().Job
	assert.Equal(t, before.Cursors, after.Cursors)
	assert.Equal(t, before.Pause.At, after.Pause.At)
	assert.False(t, after.LastSuccess.Before(before.LastSuccess), "the last success is %v, want %v", after.LastSuccess, before.LastSuccess)
	assert.Equal(t, before.Open, after.Open)

	writes := len(s.store.saved())
	s.second.cut.Store(false)
	time.Sleep(nextRead)
	synctest.Wait()
	assert.Empty(t, s.store.saved()[writes:], "a second merge has changed the record")
}

func TestNothingThatAReplicaHasReadIsLostWithAnyEarlierRecord(t *testing.T) {
	tier.SlowUnderRace(t)
	random := seeded.New()
	for range tier.Size(4) {
		seed := random.Uint64()
		var records int
		var undisturbed []string
		inStory(t, seed, func(_ *testing.T, s *story) {
			records, undisturbed = len(s.store.saved()), s.laterCalls(len(s.called()))
		})
		for i := range records {
			for _, otherWriter := range []bool{false, true} {
				t.Run(fmt.Sprintf("story %d, record %d, other writer %v", seed, i, otherWriter), func(t *testing.T) {
					inStory(t, seed, func(t *testing.T, s *story) {
						calls, earlier := len(s.called()), append([]string{""}, s.store.saved()...)
						s.returnTo(earlier[i], otherWriter)
						assert.Equal(t, undisturbed, s.laterCalls(calls))
					})
				})
			}
		}
	}
}

func TestForgetWinsOverWhatReplicasRemember(t *testing.T) {
	starters := map[string]func(*story){
		"a replica": func(*story) {},
		"RunNow": func(s *story) {
			require.ErrorIs(s.t, job.RunNow(s.t.Context(), s.member().name, failing), assert.AnError)
		},
		"RunDue": func(s *story) { s.call(time.Since(s.start).String(), hourly) },
	}
	random := seeded.New()
	for range tier.Size(10) {
		seed := random.Uint64()
		for starter, startRecord := range starters {
			t.Run(fmt.Sprintf("story %d, %s starts the new record", seed, starter), func(t *testing.T) {
				inStory(t, seed, func(t *testing.T, s *story) {
					forgotten, calls := time.Now(), len(s.called())
					require.NoError(t, job.Forget(t.Context(), s.member().name))
					startRecord(s)
					time.Sleep(2 * nextRead)

					info := s.status()
					assert.Zero(t, info.PausedAt)
					assert.Zero(t, info.LastSuccess)
					assert.Zero(t, info.RetryAt)
					assert.Len(t, s.called(), calls)
					for _, run := range info.Runs {
						assert.False(t, run.Began.Before(forgotten), "%+v has come back", run)
					}
				})
			})
		}
	}
}
