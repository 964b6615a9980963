package cas_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

// shortestTTL is ten round trips of the distant clients here.
const shortestTTL = 3 * time.Second

// nearbyReaders starts n processes that only hold "x" and renew it, evenly spread in time.
// It returns a function that releases their locks and checks that none was lost.
func nearbyReaders(t *testing.T, s *server, n int, ttl time.Duration) (release func()) {
	t.Helper()
	var locks []*guard.Lock
	for range n {
		lock, err := guard.Acquire(t.Context(), lockOn(t, s.client(t, 2*time.Millisecond), guard.Shared(), guard.TTL(ttl)))
		require.NoError(t, err)
		locks = append(locks, lock)
		time.Sleep(ttl / 3 / time.Duration(n))
	}
	return func() {
		for _, lock := range locks {
			assert.NoError(t, lock.Release(), "a nearby reader")
		}
	}
}

// withAndWithout runs test without rivals, which shows that the link alone is fast enough, and with them.
func withAndWithout(t *testing.T, rivals int, test func(t *testing.T, rivals int)) {
	t.Helper()
	for _, n := range []int{0, rivals} {
		t.Run(fmt.Sprint(n, " rivals"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, n) })
		})
	}
}

func TestADistantReaderEntersAmongReadersThatOnlyRenew(t *testing.T) {
	withAndWithout(t, 16, func(t *testing.T, rivals int) {
		s := newServer()
		defer nearbyReaders(t, s, rivals, shortestTTL)()
		name := lockOn(t, s.client(t, 300*time.Millisecond), guard.Shared())
		assert.NoError(t, guard.Do(t.Context(), name.Wait(30*time.Second), nothing))
	})
}

// The server answers every request of the distant process after one round trip.
func TestAReaderThatRenewalsOutrunEnters(t *testing.T) {
	withAndWithout(t, 4, func(t *testing.T, rivals int) {
		s := newServer()
		defer nearbyReaders(t, s, rivals, time.Second)()
		name := lockOn(t, s.client(t, 300*time.Millisecond), guard.Shared())
		for wait := 6 * time.Second; wait <= 20*time.Second; wait += 2 * time.Second {
			require.NoError(t, guard.Do(t.Context(), name.Wait(wait), nothing))
		}
	})
}

func TestADistantReadersReleaseArrivesAmongReadersThatOnlyRenew(t *testing.T) {
	withAndWithout(t, 4, func(t *testing.T, rivals int) {
		s := newServer()
		lock, err := guard.Acquire(t.Context(), lockOn(t, s.client(t, 300*time.Millisecond), guard.Shared()))
		require.NoError(t, err)
		defer nearbyReaders(t, s, rivals, time.Second)()
		require.NoError(t, lock.Release())
		time.Sleep(15 * time.Second) // Half of the TTL, and 50 round trips.
		row, err := link{server: s}.Read(t.Context(), "x")
		require.NoError(t, err)
		assert.Len(t, row.Holders, rivals)
	})
}

func TestAHolderWhoseTTLIsTenRoundTripsOutlastsNearbyCallers(t *testing.T) {
	for kind, opts := range map[string][]guard.Option{"waiters": nil, "readers": {guard.Shared()}} {
		t.Run(kind, func(t *testing.T) {
			withAndWithout(t, 8, func(t *testing.T, rivals int) {
				const ttl = time.Second
				s, random := newServer(), seeded.New()
				lock, err := guard.Acquire(t.Context(), lockOn(t, s.client(t, ttl/10), append(opts, guard.TTL(ttl))...))
				require.NoError(t, err)
				ctx, stop := context.WithTimeout(t.Context(), 3*ttl)
				defer stop()
				var callers sync.WaitGroup
				for range rivals {
					name, start := lockOn(t, s.client(t, 2*time.Millisecond), opts...), random.Duration(100*time.Millisecond)
					work := func(context.Context) error { time.Sleep(random.Duration(100 * time.Millisecond)); return nil }
					callers.Go(func() {
						for time.Sleep(start); ctx.Err() == nil; {
							_ = guard.Do(ctx, name.Wait(200*time.Millisecond), work)
						}
					})
				}
				<-ctx.Done()
				callers.Wait()
				assert.NoError(t, lock.Release())
			})
		})
	}
}

// dying is the backend of a process that dies once it has posted a renewal.
type dying struct {
	posting
	dead *atomic.Bool
}

var errDead = errors.New("the process is dead")

func (d dying) WriteOrPost(ctx context.Context, row cas.Row, data []byte, p cas.Post) (string, error) {
	if d.dead.Load() {
		return "", errDead
	}
	version, err := d.posting.WriteOrPost(ctx, row, data, p)
	d.dead.Store(version == "" && p.ByHolder)
	return version, err
}

func (d dying) Read(ctx context.Context, name string) (cas.Row, error) {
	if d.dead.Load() {
		return cas.Row{}, errDead
	}
	return d.posting.Read(ctx, name)
}

func TestNearbyReadersOutlastADistantOneThatDiesWhileItRenews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		distant := dying{posting{link{server: s, trip: 200 * time.Millisecond}}, new(atomic.Bool)}
		lock, err := guard.Acquire(t.Context(), lockOn(t, open(t, distant), guard.Shared(), guard.TTL(9*time.Second)))
		require.NoError(t, err)
		defer nearbyReaders(t, s, 4, time.Second)()
		require.Eventually(t, distant.dead.Load, time.Hour, time.Second)
		time.Sleep(9 * time.Second)
		require.ErrorIs(t, lock.Release(), guard.ErrLost)
	})
}

// A writer that has joined the queue holds up new readers, and so enters within one reader's work.
func TestADistantWriterGetsItsTurnAmongReadersThatRenew(t *testing.T) {
	for _, trip := range []time.Duration{2 * time.Millisecond, 300 * time.Millisecond} {
		t.Run(fmt.Sprint(trip), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer()
				ctx, stop := context.WithCancel(t.Context())
				var readers sync.WaitGroup
				defer readers.Wait()
				defer stop()
				for range 4 {
					name := lockOn(t, s.client(t, 2*time.Millisecond), guard.Shared(), guard.TTL(shortestTTL))
					readers.Go(func() {
						for ctx.Err() == nil {
							_ = guard.Do(ctx, name, func(context.Context) error { time.Sleep(3 * shortestTTL); return nil })
						}
					})
					time.Sleep(shortestTTL * 3 / 4)
				}
				assert.NoError(t, guard.Do(t.Context(), lockOn(t, s.client(t, trip)).Wait(30*time.Second), nothing))
			})
		})
	}
}

func TestSharedHoldersAtDifferentDistancesLoseNothing(t *testing.T) {
	const trip = 40 * time.Millisecond
	for _, processes := range []int{3, 10, 30} {
		synctest.Test(t, func(t *testing.T) {
			s, ttl := newServer(), 30*trip
			for i := range processes {
				store := s.client(t, trip-time.Duration(int(trip)/2*i/processes))
				lock, err := guard.Acquire(t.Context(), lockOn(t, store, guard.Shared(), guard.TTL(ttl)))
				require.NoError(t, err)
				defer func() { assert.NoError(t, lock.Release()) }()
			}
			time.Sleep(4 * ttl)
		})
	}
}
