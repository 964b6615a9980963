package reservation_test

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/examples/reservation"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

const ttl = 2 * time.Second // It is also the restart grace of the Redlock, for which its first call waits.

// process is a Guard of its own, which works on one seat.
type process struct {
	t     *testing.T
	locks *guard.Guard
	seat  guard.Name
}

func newProcess(t *testing.T, store guard.Store) process {
	locks, err := guard.New(store, guard.TTL(ttl), guard.Wait(30*time.Second))
	require.NoError(t, err)
	t.Cleanup(func() { _ = locks.Close(context.Background()) })
	return process{t, locks, locks.Name("seat", "12A")}
}

func (p process) reserve(id string, d time.Duration) bool {
	reserved, err := reservation.Reserve(p.t.Context(), p.seat, id, d)
	assert.NoError(p.t, err)
	return reserved
}

func (p process) end(id string) bool {
	ended, err := reservation.End(p.t.Context(), p.seat, id)
	assert.NoError(p.t, err)
	return ended
}

func redisOn(t *testing.T, server *redistest.Server) guard.Store {
	store, err := redisstore.New(server.Client(t), redisstore.MaxTTL(ttl))
	require.NoError(t, err)
	return store
}

// onServers runs test on each kind of server. Its function connect starts another process.
func onServers(t *testing.T, test func(t *testing.T, connect func() process)) {
	t.Run("Redis", func(t *testing.T) {
		server := redistest.Start(t)
		test(t, func() process { return newProcess(t, redisOn(t, server)) })
	})
	t.Run("Redlock", func(t *testing.T) {
		servers := redistest.Nodes(t, 3)
		test(t, func() process {
			store, err := redlock.New([]guard.Store{redisOn(t, servers[0]), redisOn(t, servers[1]), redisOn(t, servers[2])})
			require.NoError(t, err)
			return newProcess(t, store)
		})
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		dsn := postgres.Start(t)
		sqltest.Open(t, "pgx", dsn, pgstore.Schema())
		test(t, func() process { return newProcess(t, sqltest.PostgresStore(t, dsn)) })
	})
}

func TestAReservationOutlivesItsProcessUntilAnotherEndsItOrItExpires(t *testing.T) {
	onServers(t, func(t *testing.T, connect func() process) {
		first, second := connect(), connect()
		require.True(t, first.reserve("ann", time.Hour))
		require.NoError(t, first.locks.Close(t.Context()))

		assert.False(t, second.reserve("bob", time.Hour))
		assert.False(t, second.end("bob"))
		assert.True(t, second.end("ann"))
		assert.False(t, second.end("ann"))

		require.True(t, second.reserve("bob", time.Hour))
		require.True(t, second.reserve("bob", 200*time.Millisecond))
		assert.Eventually(t, func() bool { return second.reserve("cy", time.Hour) }, 30*time.Second, 50*time.Millisecond)
	})
}

func TestOneOfManySimultaneousProcessesGetsTheReservation(t *testing.T) {
	onServers(t, func(t *testing.T, connect func() process) {
		processes := make([]process, 8)
		for i := range processes {
			processes[i] = connect()
		}
		var winners atomic.Int32
		var all sync.WaitGroup
		for i, p := range processes {
			all.Go(func() {
				if p.reserve(strconv.Itoa(i), time.Hour) {
					winners.Add(1)
				}
			})
		}
		all.Wait()
		assert.Equal(t, int32(1), winners.Load())
	})
}

func TestAReservationExpiresOnTimeAndItsIDCannotEndTheNextOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(t, memstore.New())
		require.True(t, p.reserve("ann", 10*time.Minute))

		time.Sleep(10*time.Minute - time.Millisecond)
		assert.False(t, p.reserve("bob", time.Hour))
		time.Sleep(time.Millisecond)
		assert.True(t, p.reserve("bob", time.Hour))

		assert.False(t, p.end("ann"))
		assert.False(t, p.reserve("ann", time.Hour))
	})
}

func TestTheSameIDExtendsAReservation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProcess(t, memstore.New())
		require.True(t, p.reserve("ann", time.Minute))
		require.True(t, p.reserve("ann", time.Hour))

		time.Sleep(59 * time.Minute)
		id, reserved, err := guard.Load[string](t.Context(), p.seat)
		require.NoError(t, err)
		assert.True(t, reserved)
		assert.Equal(t, "ann", id)
	})
}

func TestAnOutageIsAnErrorAndLeavesAReservationStanding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		p := newProcess(t, store)
		require.True(t, p.reserve("ann", time.Hour))

		store.SetOutage(true)
		_, err := reservation.Reserve(t.Context(), p.seat, "bob", time.Hour)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		_, err = reservation.End(t.Context(), p.seat, "ann")
		require.ErrorIs(t, err, guard.ErrUnavailable)

		store.SetOutage(false)
		assert.False(t, p.reserve("bob", time.Hour))
		assert.True(t, p.end("ann"))
	})
}

// unanswered is a store that carries out each write, and loses its answer.
type unanswered struct{ *memstore.Store }

func (u unanswered) Save(ctx context.Context, l guard.Lease, v guard.Saved) (guard.Version, error) {
	_, _ = u.Store.Save(ctx, l, v)
	return guard.Version{}, guard.ErrUnavailable
}

func TestTheSameIDSettlesAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		unsure, other := newProcess(t, unanswered{store}), newProcess(t, store)

		reserved, err := reservation.Reserve(t.Context(), unsure.seat, "ann", time.Hour)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		assert.False(t, reserved)
		assert.False(t, other.reserve("bob", time.Hour))
		assert.True(t, other.reserve("ann", time.Hour))

		ended, err := reservation.End(t.Context(), unsure.seat, "ann")
		require.ErrorIs(t, err, guard.ErrUnavailable)
		assert.False(t, ended)
		assert.False(t, other.end("ann"))
	})
}

func TestAnEmptyIDOrATimeOutOfRangeReservesNothing(t *testing.T) {
	p := newProcess(t, memstore.New())
	for id, d := range map[string]time.Duration{"": time.Hour, "ann": 0} {
		reserved, err := reservation.Reserve(t.Context(), p.seat, id, d)
		require.ErrorIs(t, err, guard.ErrInvalid)
		assert.False(t, reserved)
	}
	assert.False(t, p.end(""))
	assert.True(t, p.reserve("bob", time.Hour))
}
