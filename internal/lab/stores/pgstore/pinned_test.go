package pgstore_test

import (
	"context"
	"database/sql"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/fence/sqlfence"
	"github.com/holdfast-go/holdfast/guard"
)

// pinning returns a Fence beside the locks of a new server.
func pinning(t *testing.T) (dsn string, db *sql.DB, f *sqlfence.Fence) {
	dsn = start(t)
	db = open(t, dsn)
	f, err := sqlfence.New(sqlfence.Postgres, "holdfast_fence", sqlfence.Leases("holdfast"))
	require.NoError(t, err)
	_, err = db.Exec(f.Schema())
	require.NoError(t, err)
	return dsn, db, f
}

// holding is the context that a lock gives to its work.
func holding(t *testing.T, l guard.Lease, offset fence.Token) context.Context {
	return fence.NewContext(t.Context(), fence.Grant{Name: l.Name, Token: l.Token + offset, Owner: l.Owner}, nil)
}

// over waits until the server takes the lease for over.
func over(t *testing.T, s guard.Inspector, name string) {
	require.Eventually(t, func() bool {
		holders, _, err := s.Inspect(t.Context(), name)
		return err == nil && (len(holders) == 0 || holders[0].Token == 0)
	}, time.Minute, time.Millisecond)
}

func TestNobodyGetsANameWhileATransactionReliesOnItsLease(t *testing.T) {
	dsn, db, f := pinning(t)
	s := newStore(t, "pgx", dsn)
	r := request("x")
	r.TTL, r.Label = 2*time.Second, "hangs"
	mine, err := s.Acquire(t.Context(), r)
	require.NoError(t, err)
	tx, err := db.Begin()
	require.NoError(t, err)
	require.NoError(t, f.Raise(holding(t, mine, 0), tx))
	_, err = s.Renew(t.Context(), mine)
	require.NoError(t, err, "it is not in the way of its own renewals")
	over(t, s, "x")

	for _, queue := range []bool{false, true, true} {
		other := request("x")
		other.Queue = queue
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		_, err = s.Acquire(ctx, other)
		cancel()
		held, _ := errors.AsType[*guard.HeldError](err)
		require.NotNil(t, held, "%v: it is refused, and does not wait for the transaction", err)
		assert.Positive(t, held.RetryIn)
		assert.Contains(t, held.Holder, "an open transaction of hangs")
		require.NoError(t, s.Release(t.Context(), guard.Lease{Request: other}))
	}
	require.ErrorIs(t, s.Release(t.Context(), mine), guard.ErrLost)

	locks, waits := newGuard(t, dsn), make(chan error, 1)
	go func() {
		waits <- guard.Do(t.Context(), locks.Name("x"), func(context.Context) error { return nil })
	}()
	select {
	case err := <-waits:
		t.Fatalf("somebody got in: %v", err)
	case <-time.After(300 * time.Millisecond):
	}
	require.NoError(t, tx.Commit())
	require.NoError(t, <-waits)
}

func TestATransactionWhoseLeaseIsOverIsRefused(t *testing.T) {
	dsn, db, f := pinning(t)
	s := newStore(t, "pgx", dsn)
	raise := func(ctx context.Context) error {
		return f.InTx(ctx, db, func(context.Context, *sql.Tx) error { return nil })
	}
	var told *fence.StaleError
	released, err := s.Acquire(t.Context(), request("x"))
	require.NoError(t, err)
	require.NoError(t, raise(holding(t, released, 0)))
	require.NoError(t, s.Release(t.Context(), released))
	late := fence.Grant{Name: "x", Token: released.Token, Owner: released.Owner}
	require.ErrorIs(t, raise(fence.NewContext(t.Context(), late, func(e *fence.StaleError) { told = e })), fence.ErrStale)
	assert.Equal(t, &fence.StaleError{Name: "x", Presented: released.Token}, told)

	now, err := s.Acquire(t.Context(), request("x"))
	require.NoError(t, err)
	require.ErrorIs(t, raise(holding(t, released, 0)), fence.ErrStale)
	require.NoError(t, raise(holding(t, now, 63)), "the lease was handed on inside the process")
	require.ErrorIs(t, raise(holding(t, now, 62)), fence.ErrStale)
	require.ErrorIs(t, raise(holding(t, now, 64)), fence.ErrStale, "of a grant that there was not yet")

	now.Rest = time.Hour
	require.NoError(t, s.Release(t.Context(), now))
	require.ErrorIs(t, raise(holding(t, now, 63)), fence.ErrStale, "the name rests")
}

func TestATransactionReliesOnEachOfAHundredLeasesAndOnNoOther(t *testing.T) {
	dsn, db, f := pinning(t)
	s := newStore(t, "pgx", dsn)
	leases, ctx := make([]guard.Lease, 100), t.Context()
	for i := range leases {
		l, err := s.Acquire(ctx, request(strconv.Itoa(i)))
		require.NoError(t, err)
		leases[i], ctx = l, fence.NewContext(ctx, fence.Grant{Name: l.Name, Token: l.Token, Owner: l.Owner}, nil)
	}
	_, err := s.Acquire(ctx, request("another"))
	require.NoError(t, err)
	_, err = db.ExecContext(ctx, "ANALYZE holdfast")
	require.NoError(t, err)

	require.NoError(t, f.InTx(ctx, db, func(ctx context.Context, _ *sql.Tx) error {
		var advisoryLocks int
		var unlocked string
		err := db.QueryRowContext(ctx, `SELECT (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'), string_agg(name, ' ')
			FROM (SELECT name FROM holdfast FOR UPDATE SKIP LOCKED) rest`).Scan(&advisoryLocks, &unlocked)
		assert.Equal(t, len(leases), advisoryLocks)
		assert.Equal(t, "another", unlocked)
		return err
	}))

	require.NoError(t, s.Release(ctx, leases[57]))
	var stale *fence.StaleError
	require.ErrorAs(t, f.InTx(ctx, db, func(context.Context, *sql.Tx) error { return nil }), &stale)
	assert.Equal(t, fence.StaleError{Name: "57", Presented: leases[57].Token}, *stale)
}

// It is the lock that has to be beside the data.
func TestLeasesOfAnotherDatabaseAreAnError(t *testing.T) {
	_, db, _ := pinning(t)
	f, err := sqlfence.New(sqlfence.Postgres, "holdfast_fence", sqlfence.Leases("other"))
	require.NoError(t, err)
	ctx := fence.NewContext(t.Context(), fence.Grant{Name: "x", Token: 1, Owner: "a"}, nil)
	err = f.InTx(ctx, db, func(context.Context, *sql.Tx) error { return nil })
	require.ErrorContains(t, err, `"other" does not exist`)
}
