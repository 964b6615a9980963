package redisstore_test

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// What a server says for a while is waited out; what stays the same until
// somebody acts is told at once.
func TestServerConditions(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		line  string
		tells error // nil: it is waited out
	}{
		{"-LOADING Redis is loading the dataset in memory", nil},
		{"-MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.", nil},
		{"-CLUSTERDOWN The cluster is down", nil},
		{"-TRYAGAIN Multiple keys request during rehashing of slot", nil},
		{"-READONLY You can't write against a read only replica.", nil},
		{"-MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk.", nil},
		{"-NOREPLICAS Not enough good replicas to write.", nil},
		{"-BUSY Redis is busy running a script.", nil},
		{"-OOM command not allowed when used memory > 'maxmemory'.", nil},
		{"-NOPERM this user has no permissions to run the 'evalsha' command", guard.ErrUnavailable},
		{"-NOAUTH Authentication required.", guard.ErrUnavailable},
		{"-WRONGPASS invalid username-password pair or user is disabled.", guard.ErrUnavailable},
		{"-WRONGTYPE Operation against a key holding the wrong kind of value", guard.ErrUnavailable},
		// What a script passes on: missing rights on Redis 7.0 and on newer ones, SET with GET
		// on 6.0, TIME on some managed servers.
		{"-ERR The user executing the script can't run this command or subcommand", guard.ErrUnavailable},
		{"-ERR ACL failure in script: User app has no permissions to run the 'time' command", guard.ErrUnavailable},
		{"-ERR syntax error", guard.ErrUnsupported},
		{"-ERR This Redis command is not allowed from script", guard.ErrUnsupported},
	} {
		t.Run(strings.Fields(tc.line)[0], func(t *testing.T) {
			t.Parallel()
			s := redistest.Shared(t)
			load(t, s.Client(t))
			p := redistest.NewProxy(t, s.Addr())
			g := newGuard(t, p.Client(t, redistest.Unhurried))
			name := redistest.Unique(t)
			f := p.Answer(redistest.Match{Command: "EVALSHA", Times: 2}, tc.line)
			ran := false
			err := guard.Do(t.Context(), g.Name(name), func(context.Context) error { ran = true; return nil })
			if tc.tells == nil {
				require.NoError(t, err)
				f.Wait(t, 2)
				return
			}
			require.ErrorIs(t, err, tc.tells)
			require.NotErrorIs(t, err, guard.ErrHeld)
			assert.ErrorContains(t, err, strings.TrimPrefix(tc.line, "-"))
			var server redis.Error
			assert.ErrorAs(t, err, &server, "the original error is reachable")
			f.Wait(t, 1)
			assert.Equal(t, 1, f.Count(), "not tried again")
			assert.False(t, ran)
			f.End()
		})
	}
}

// setting changes the server's configuration.
func setting(t testing.TB, rdb *redis.Client, name, value string) {
	t.Helper()
	require.NoError(t, rdb.ConfigSet(context.Background(), name, value).Err())
}

func TestWithoutMemoryLeasesAreRenewedAndReleasedButNotGranted(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	store := newStore(t, rdb)
	ctx := t.Context()
	alone, contended := acquire(t, store, request("alone")), acquire(t, store, request("contended"))
	short := request("short")
	minimum := acquire(t, store, short)
	minimum.Rest = 5 * time.Second
	waiter := request("contended")
	held := queued(t, newStore(t, rdb), waiter)
	require.NotNil(t, held)
	setting(t, rdb, "maxmemory", "1")
	_, err := store.Acquire(ctx, request("new"))
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.NotErrorIs(t, err, guard.ErrHeld)
	require.ErrorContains(t, err, "OOM")
	for _, l := range []guard.Lease{alone, contended, minimum} {
		_, err := store.Renew(ctx, l)
		assert.NoError(t, err, l.Name)
	}
	assert.NoError(t, store.Release(ctx, alone))
	contended.Waiters = true
	assert.NoError(t, store.Release(ctx, contended))
	waiter.Queue = true
	_, err = store.Acquire(ctx, waiter)
	assert.ErrorIs(t, err, guard.ErrUnavailable, "it was called, and must wait for memory")
	err = store.Release(ctx, minimum)
	if err != nil {
		assert.ErrorIs(t, err, guard.ErrUnavailable)
	}
	assert.Positive(t, pttl(t, rdb, leaseKey("short")), "a minimum hold is never cut short")
	setting(t, rdb, "maxmemory", "0")
	require.NoError(t, store.Release(ctx, acquire(t, store, request("new"))))
}

func TestWithoutReplicasNothingIsGrantedUntilTheyAreBack(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	g := newGuard(t, rdb)
	require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
	err := guard.Do(t.Context(), g.Name("x"), func(context.Context) error {
		setting(t, rdb, "min-replicas-to-write", "1")
		return nil
	})
	require.NoError(t, err, "the work is done")
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	err = guard.Do(ctx, g.Name("y"), nothing)
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.ErrorContains(t, err, "NOREPLICAS")
	time.AfterFunc(100*time.Millisecond, func() { setting(t, rdb, "min-replicas-to-write", "0") })
	require.NoError(t, guard.Do(t.Context(), g.Name("y"), nothing))
	eventually(t, "released in the background", func() bool { return value(t, rdb, leaseKey("x")) == "" })
}

func TestWithoutADiskNothingIsGranted(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, "--save", "3600 1000", "--enable-protected-configs", "yes")
	rdb := s.Client(t)
	dir := t.TempDir() + "/gone"
	require.NoError(t, os.Mkdir(dir, 0o700))
	setting(t, rdb, "dir", dir)
	require.NoError(t, os.Remove(dir))
	_ = rdb.BgSave(t.Context())
	eventually(t, "the save fails", func() bool {
		return strings.Contains(rdb.Info(t.Context(), "persistence").Val(), "rdb_last_bgsave_status:err")
	})
	_, err := newStore(t, rdb).Acquire(t.Context(), request("x"))
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.ErrorContains(t, err, "MISCONF")
	setting(t, rdb, "dir", t.TempDir())
	setting(t, rdb, "save", "")
}

func TestAReplicaIsUnavailableNotHeld(t *testing.T) {
	t.Parallel()
	primary := redistest.Start(t)
	replica := redistest.Replica(t, primary)
	store := announce(newStore(t, replica.Client(t)))
	g := newGuardOn(t, store)
	ctx := deadlineAfter(t, store.answered, 600*time.Millisecond)
	replica.ResetStats()
	err := guard.Do(ctx, g.Name("x"), func(context.Context) error { t.Error("fn ran"); return nil })
	require.ErrorIs(t, err, guard.ErrUnavailable)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.NotErrorIs(t, err, guard.ErrHeld)
	require.ErrorContains(t, err, "READONLY")
	stats := replica.CommandStats()
	assert.LessOrEqual(t, stats["evalsha"]+stats["eval"], int64(15), "attempts are paced")
	ran, err := guard.Try(t.Context(), g.Name("x"), nothing)
	assert.False(t, ran)
	require.ErrorIs(t, err, guard.ErrUnavailable)

	// While waiting: the replica is promoted.
	time.AfterFunc(100*time.Millisecond, func() { _ = replica.Client(t).ReplicaOf(context.Background(), "NO", "ONE").Err() })
	require.NoError(t, guard.Do(t.Context(), g.Name("x"), nothing))
}

func TestAHolderWhoseServerBecomesAReplicaLosesAtItsDeadlineWithTheCause(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	rdb := s.Client(t)
	g, err := guard.New(newStore(t, rdb), guard.TTL(3*time.Second))
	require.NoError(t, err)
	start := time.Now()
	err = guard.Do(t.Context(), g.Name("x"), func(ctx context.Context) error {
		// Nobody listens on port 1, so it keeps its data.
		assert.NoError(t, rdb.ReplicaOf(context.Background(), "127.0.0.1", "1").Err())
		<-ctx.Done()
		return nil
	})
	took := time.Since(start)
	var lost *guard.LostError
	require.ErrorAs(t, err, &lost)
	assert.ErrorContains(t, lost, "READONLY")
	assert.Equal(t, guard.LostDeadline, lost.Reason)
	assert.Greater(t, took, 2*time.Second, "it is tried again until the deadline")
}
