package redisstore_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// The snapshot has a shared holder that has left since, and lacks the exclusive one that followed.
func TestRestartGraceCoversSharedHoldersFromASnapshot(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, "--save", "3600 1")
	rdb := s.Client(t)
	before := newStore(t, rdb)
	r := request("x")
	r.Places, r.TTL = 2, time.Hour
	reader := acquire(t, before, r)
	require.NoError(t, rdb.Save(t.Context()).Err())
	require.NoError(t, before.Release(t.Context(), reader))
	acquire(t, before, request("x"))
	s.Kill()
	s.Restart()

	rdb = s.Client(t)
	require.Equal(t, "zset", rdb.Type(t.Context(), leaseKey("x")).Val())
	after := newStore(t, rdb, redisstore.RestartGrace(), redisstore.MaxTTL(time.Hour))
	for _, permits := range []int{2, math.MaxInt32} {
		r.Owner, r.Places = newOwner(), permits
		_, err := after.Acquire(t.Context(), r)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, "restart grace")
	}
}

// A server that restarted may have lost leases that still stand.
func TestRestartGrace(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	strict := newStore(t, rdb, redisstore.RestartGrace(), redisstore.MaxTTL(time.Second))
	r := request("x")
	_, err := strict.Acquire(t.Context(), r)
	require.ErrorIs(t, err, guard.ErrInvalid, "a TTL above MaxTTL")
	require.ErrorContains(t, err, "MaxTTL")
	r.TTL = time.Second
	_, err = strict.Acquire(t.Context(), r)
	require.ErrorIs(t, err, guard.ErrUnavailable)
	var after interface{ RetryAfter() time.Duration }
	require.ErrorAs(t, err, &after)
	assert.LessOrEqual(t, after.RetryAfter(), 5*time.Second)
	assert.Positive(t, after.RetryAfter())
	assert.Empty(t, s.Keys(""))
	// What stands is renewed and released in grace as well.
	easy := newStore(t, rdb)
	l := acquire(t, easy, r)
	l, err = strict.Renew(t.Context(), l)
	require.NoError(t, err)
	require.NoError(t, strict.Release(t.Context(), l))
	g := newGuard(t, rdb)
	require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
}

// The waiter brings the ticket of a queue that the restart has lost.
func TestTheQueueExpiresIfItsOnlyWaiterMeetsTheRestartGrace(t *testing.T) {
	t.Parallel()
	l := newLua(t)
	const graceSeconds = 1 << 30
	assert.Regexp(t, "^U ", l.stand(l.x, 1000, 0, l.channel(l.x), l.now, "", graceSeconds))
	l.about(6000, leaseKey(l.name)+":q")
}

func TestRenewPromisesNoMoreThanTheRestartGraceCovers(t *testing.T) {
	t.Parallel()
	rdb := redistest.Shared(t).Client(t)
	s := newStore(t, rdb)
	l := acquire(t, s, request(redistest.Unique(t)))
	l.TTL = time.Hour
	l, err := newStore(t, rdb, redisstore.RestartGrace()).Renew(t.Context(), l)
	require.NoError(t, err)
	assert.Equal(t, guard.Until(l.Since, time.Minute), l.Until)
	held := refused(t, s, request(l.Name))
	assert.Greater(t, held.RetryIn, 50*time.Minute)
	assert.Positive(t, held.Age)
}

// A server's clock that is set back to before its start makes its uptime negative. That
// was once taken for "INFO is denied", and restart grace was off from then on.
func TestRestartGraceOutlivesAClockThatWasSetBack(t *testing.T) {
	t.Parallel()
	s := redistest.NodesWithClock(t, 1, -3*time.Hour)[0]
	s.SetClock(0)
	store := newStore(t, s.Client(t), redisstore.RestartGrace())
	eventually(t, "the server has been up for long", func() bool {
		l, err := store.Acquire(t.Context(), request("x"))
		return err == nil && store.Release(t.Context(), l) == nil
	})
	s.SetClock(-4 * time.Hour)
	eventually(t, "nobody can tell how long it has been up", func() bool {
		l, err := store.Acquire(t.Context(), request("x"))
		if err == nil { // the server reads its clock ten times a second
			return store.Release(t.Context(), l) != nil
		}
		return assert.ErrorContains(t, err, "grace")
	})
	s.SetClock(0)
	eventually(t, "it is in service again", func() bool {
		l, err := store.Acquire(t.Context(), request("x"))
		return err == nil && store.Release(t.Context(), l) == nil
	})
	s.Restart()
	for range 5 {
		_, err := store.Acquire(t.Context(), request("x"))
		require.ErrorIs(t, err, guard.ErrUnavailable)
	}
}

// Without the right to INFO nobody can tell how long the server has been up. Restart grace
// was once off for the life of the process after one such answer.
func TestRestartGraceIsNeverOffUnnoticed(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	store := newStore(t, rdb, redisstore.RestartGrace(), redisstore.MaxTTL(time.Second))
	r := request("x")
	r.TTL = time.Second
	acl := func(rule string) { require.NoError(t, rdb.Do(t.Context(), "ACL", "SETUSER", "default", rule).Err()) }
	acl("-info")
	_, err := store.Acquire(t.Context(), r)
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.ErrorContains(t, err, "INFO")
	acl("+info")
	_, err = store.Acquire(t.Context(), r)
	require.ErrorContains(t, err, "the server was restarted")
}
