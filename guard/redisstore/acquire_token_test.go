package redisstore_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// After a failover that lost writes tokens still rise if the old primary is dead
// and the failover took longer than the new primary's clock is behind. Otherwise
// they may fall.
func TestTokensRiseOverAFailoverThatTakesLongerThanClocksDiffer(t *testing.T) {
	t.Parallel()
	const behind = 300 * time.Millisecond
	servers := redistest.NodesWithClock(t, 2, 0)
	primary, replica := newStore(t, servers[0].Client(t)), newStore(t, servers[1].Client(t)) // which missed all writes
	grant := func(store *redisstore.Store) fence.Token {
		l := acquire(t, store, request("x"))
		require.NoError(t, store.Release(t.Context(), l))
		return l.Token
	}
	servers[1].SetClock(-behind)
	before := grant(primary)
	time.Sleep(behind + behind/10) // the failover
	assert.Greater(t, grant(replica), before)
	eventually(t, "the old primary still grants, and a later token is lower", func() bool { return grant(primary) > grant(replica) })
	servers[1].SetClock(-time.Hour)
	require.NoError(t, servers[1].Client(t).FlushAll(t.Context()).Err())
	assert.Less(t, grant(replica), before, "the clock is behind by more")
}

// The server forgets the highest token once its clock is a minute past that token.
func TestTokensRiseIfTheClockIsSetBackByLessThanAMinute(t *testing.T) {
	t.Parallel()
	const withinLimit = 59 * time.Second
	s := redistest.NodesWithClock(t, 1, 0)[0]
	rdb := s.Client(t)
	store := newStore(t, rdb)
	for name, c := range map[string]struct {
		floorAhead, idle, setBack time.Duration
		forgotten, rises          bool
	}{
		"at once":                    {setBack: withinLimit, rises: true},
		"while the token is known":   {idle: 40 * time.Second, setBack: withinLimit, rises: true},
		"after it was forgotten":     {idle: 61 * time.Second, setBack: withinLimit, forgotten: true, rises: true},
		"a token ahead of the clock": {floorAhead: 30 * time.Minute, idle: 30 * time.Minute, setBack: withinLimit, rises: true},
		"by more than a minute":      {idle: 61 * time.Second, setBack: 10 * time.Minute, forgotten: true},
	} {
		t.Run(name, func(t *testing.T) {
			s.SetClock(0)
			r := request(name)
			if c.floorAhead > 0 {
				r.Floor = fence.Token(time.Now().Add(c.floorAhead).UnixMicro())
			}
			first := acquire(t, store, r)
			require.NoError(t, store.Release(t.Context(), first))

			s.SetClock(c.idle)
			known := rdb.Exists(t.Context(), fenceKey(name)).Val() // This deletes the key if it has expired.
			if c.forgotten {
				require.Zero(t, known)
			}
			s.SetClock(c.idle - c.setBack)
			assert.Equal(t, c.rises, acquire(t, store, request(name)).Token >= first.Token+guard.TokensPerGrant)
		})
	}
}

// The server's clock was set back by more than a mark lives, so its tokens are below
// those that the storage has seen. One holder is refused, and not all of them until the
// clock has caught up.
func TestAfterAStepBackTheStorageRefusesOneHolder(t *testing.T) {
	t.Parallel()
	s := redistest.NodesWithClock(t, 1, 0)[0]
	rdb := s.Client(t)
	g := newGuard(t, rdb)
	var gate fence.Gate
	write := func() error { return guard.Do(t.Context(), g.Name("x"), gate.Raise) }
	require.NoError(t, write())
	require.NoError(t, rdb.Del(t.Context(), fenceKey("x")).Err(), "it has expired")
	s.SetClock(-10 * time.Minute)
	require.ErrorIs(t, write(), fence.ErrStale)
	for range 3 {
		require.NoError(t, write())
	}
}

func TestTokensRiseOverLossOfAllDataAndRestart(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, "--appendonly", "yes", "--appendfsync", "always")
	rdb := s.Client(t)
	store := newStore(t, rdb)
	var last guard.Lease
	next := func(what string) {
		t.Helper()
		var l guard.Lease
		eventually(t, what, func() (ok bool) {
			var err error
			l, err = store.Acquire(t.Context(), request("x"))
			return err == nil
		})
		assert.Greater(t, l.Token, last.Token, what)
		last = l
		if err := store.Release(t.Context(), l); err != nil && !errors.Is(err, guard.ErrLost) {
			require.NoError(t, err)
		}
	}
	next("first")
	next("release")
	require.NoError(t, rdb.Del(t.Context(), fenceKey("x")).Err())
	next("loss of the mark")
	require.NoError(t, rdb.FlushAll(t.Context()).Err())
	next("FLUSHALL")
	s.Restart()
	next("restart")
	s.Kill()
	s.Restart()
	next("crash")
}
