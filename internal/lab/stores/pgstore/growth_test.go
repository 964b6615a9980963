package pgstore_test

import (
	"database/sql"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

func number(t *testing.T, db *sql.DB, query string, args ...any) (n int) {
	t.Helper()
	require.NoError(t, db.QueryRowContext(t.Context(), query, args...).Scan(&n))
	return n
}

// awaitRow returns once the query has a row.
func awaitRow(t *testing.T, db *sql.DB, query string) {
	t.Helper()
	require.Eventually(t, func() bool { return db.QueryRowContext(t.Context(), query).Scan(new(any)) == nil }, time.Minute, 10*time.Millisecond, query)
}

func TestCostsAndWaitsAreBounded(t *testing.T) {
	t.Parallel()
	dsn := start(t, "autovacuum=off")
	s, db := newStore(t, "pgx", dsn), open(t, dsn)

	t.Run("new names use the index of a table that was small", func(t *testing.T) {
		s := newStore(t, "pgx", dsn)
		granted(t, s, request("first"))
		execute(t, db, "VACUUM ANALYZE holdfast")
		for i := range 100 {
			require.NoError(t, s.Release(t.Context(), granted(t, s, request(fmt.Sprint(i)))))
		}
		require.NoError(t, s.Close()) // Its connections report their statistics when they end.
		const scanned = "SELECT seq_scan FROM pg_stat_user_tables WHERE relname = 'holdfast' AND n_tup_ins > 100"
		awaitRow(t, db, scanned)
		assert.Less(t, number(t, db, scanned), 5, "only the migration scans the table")
	})
	t.Run("abandoned waits do not enlarge the row", func(t *testing.T) {
		granted(t, s, permit(t, 0))
		for range 50 {
			r := queued(permit(t, 0))
			_ = denied(t, s, r)
			require.NoError(t, s.Release(t.Context(), guard.Lease{Request: r}))
		}
		assert.Less(t, number(t, db, "SELECT length(t::text) FROM holdfast t WHERE name = $1", t.Name()), 300)
	})
	t.Run("a waiter that missed its turn is first and gets more time", func(t *testing.T) {
		holder, far := granted(t, s, permit(t, 0)), queued(permit(t, 0))
		_ = denied(t, s, far)
		require.NoError(t, s.Release(t.Context(), holder))
		holder = grantedSoon(t, s, permit(t, 0))
		near := queued(permit(t, 0))
		_ = denied(t, s, near)
		assert.Positive(t, number(t, db, "SELECT length(called) FROM holdfast_called(ARRAY[$1], ARRAY[$2])", far.Name, far.Owner), "it is woken")
		_ = denied(t, s, far)
		released := time.Now()
		require.NoError(t, s.Release(t.Context(), holder))
		grantedSoon(t, s, near)
		assert.Greater(t, time.Since(released), 1900*time.Millisecond)
	})
}

// withHugeStatistics has the planner take the table for huge, and the server count what it compiles.
func withHugeStatistics(t *testing.T, dsn string) *sql.DB {
	t.Helper()
	db := open(t, dsn)
	if number(t, db, "SELECT (pg_jit_available() AND current_setting('server_version_num')::int >= 150000)::int") == 0 {
		proc.Check(t, fmt.Errorf("%w: a PostgreSQL 15 or newer with JIT, since older ones do not count its use", proc.ErrMissing))
	}
	execute(t, db, `CREATE EXTENSION pg_stat_statements;
		INSERT INTO holdfast (name, expires) SELECT md5(i::text), holdfast_now() FROM generate_series(1, 1000) i;
		ANALYZE holdfast;
		UPDATE pg_class SET reltuples = 1e10 WHERE relname = 'holdfast'`)
	return db
}

// The planner's estimate for the permits of a name grows with the table.
func TestSharedLocksAreNotCompiledInALargeTable(t *testing.T) {
	t.Parallel()
	dsn := start(t, "autovacuum=off", "shared_preload_libraries=pg_stat_statements", "pg_stat_statements.track=all")
	db := withHugeStatistics(t, dsn)
	const compiled = "SELECT coalesce(sum(jit_functions), 0) FROM pg_stat_statements WHERE query LIKE '%holdfast p%'"

	s := newStore(t, "pgx", dsn)
	first, second := granted(t, s, permit(t, 2)), granted(t, s, permit(t, 2))
	_ = denied(t, s, permit(t, 0))
	require.NoError(t, s.Release(t.Context(), second))
	require.NoError(t, s.Release(t.Context(), first))
	assert.Zero(t, number(t, db, compiled))

	execute(t, db, "SELECT holdfast_tally('x', 0)")
	assert.Positive(t, number(t, db, compiled), "the control, without the store's settings")
}

// A read is planned before it can turn JIT off, so its estimate must not grow with the table.
func TestReadsAreNotCompiledInALargeTable(t *testing.T) {
	t.Parallel()
	dsn := start(t, "autovacuum=off", "shared_preload_libraries=pg_stat_statements")
	db := withHugeStatistics(t, dsn)
	s := newStore(t, "pgx", dsn)
	granted(t, s, permit(t, 2))
	for range 10 { // The sixth may get the generic plan.
		holders, _, err := s.Inspect(t.Context(), t.Name())
		require.NoError(t, err)
		require.Len(t, holders, 1)
		_, err = s.Load(t.Context(), guard.Lease{Name: t.Name()})
		require.NoError(t, err)
	}
	const reads = " FROM pg_stat_statements WHERE query LIKE '%answered'"
	assert.Equal(t, 20, number(t, db, "SELECT sum(calls)"+reads))
	assert.Zero(t, number(t, db, "SELECT sum(jit_functions)"+reads))
}
