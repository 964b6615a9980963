package recipe_test

import (
	"context"
	"database/sql"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	gormmysql "gorm.io/driver/mysql"
	gormpostgres "gorm.io/driver/postgres"
	"gorm.io/gorm"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/fence/sqlfence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

func withPgx(ctx context.Context, fences *sqlfence.Fence, pool *pgxpool.Pool, work func(pgx.Tx) error) error {
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		if err := sqlfence.RaisePgx(ctx, fences, tx); err != nil {
			return err
		}
		return work(tx)
	})
}

func withGORM(ctx context.Context, fences *sqlfence.Fence, db *gorm.DB, work func(*gorm.DB) error) error {
	return db.WithContext(ctx).Transaction(func(tx *gorm.DB) error {
		if err := fences.RaiseIn(ctx, tx.Statement.ConnPool); err != nil {
			return err
		}
		return work(tx)
	})
}

// library runs work in a fenced transaction.
type library func(ctx context.Context, fences *sqlfence.Fence, work func() error) error

func nothing() error { return nil }

func holding(t *testing.T, g fence.Grant, report func(*fence.StaleError)) context.Context {
	g.Name = t.Name()
	return fence.NewContext(t.Context(), g, report)
}

func newFence(t *testing.T, d sqlfence.Dialect, table string, opts ...sqlfence.Option) *sqlfence.Fence {
	fences, err := sqlfence.New(d, table, opts...)
	require.NoError(t, err)
	return fences
}

func openDB(t *testing.T, driver, dsn string) *sql.DB {
	db, err := sql.Open(driver, dsn)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, db.Close()) })
	return db
}

// gormModes also checks that each mode is refused outside a transaction.
func gormModes(t *testing.T, d sqlfence.Dialect, dialector gorm.Dialector) map[string]library {
	modes := map[string]library{}
	for name, prepare := range map[string]bool{"GORM": false, "GORM with PrepareStmt": true} {
		db, err := gorm.Open(dialector, &gorm.Config{PrepareStmt: prepare})
		require.NoError(t, err)
		err = newFence(t, d, "fences").RaiseIn(holding(t, fence.Grant{Token: 1}, nil), db.Statement.ConnPool)
		assert.ErrorContains(t, err, "is not a transaction", name)
		modes[name] = func(ctx context.Context, fences *sqlfence.Fence, work func() error) error {
			return withGORM(ctx, fences, db, func(*gorm.DB) error { return work() })
		}
	}
	return modes
}

func checkFencing(t *testing.T, d sqlfence.Dialect, db *sql.DB, run library) {
	fences, reports := newFence(t, d, "fences"), 0
	_, err := db.ExecContext(t.Context(), fences.Schema())
	require.NoError(t, err)
	early := holding(t, fence.Grant{Token: 1, Owner: "early"}, func(*fence.StaleError) { reports++ })
	late := holding(t, fence.Grant{Token: 2, Owner: "late"}, nil)

	require.NoError(t, run(early, fences, nothing))
	require.ErrorIs(t, run(late, fences, func() error { return assert.AnError }), assert.AnError)
	require.NoError(t, run(early, fences, nothing), "the later token was rolled back")
	require.NoError(t, run(late, fences, func() error {
		_, err := db.ExecContext(t.Context(), "SELECT * FROM fences FOR UPDATE NOWAIT")
		assert.Regexp(t, "55P03|1205", err, "the row stays locked during the work")
		return nil
	}))
	require.ErrorIs(t, run(early, fences, nothing), fence.ErrStale)
	assert.Equal(t, 1, reports)
	assert.NoError(t, fences.InTx(late, db, func(context.Context, *sql.Tx) error { return nil }), "a holder may mix libraries")
	assert.ErrorIs(t, run(t.Context(), fences, nothing), fence.ErrMissing)
	assert.ErrorContains(t, run(late, newFence(t, d, "not_migrated"), nothing), "not_migrated")

	require.NoError(t, run(underMany(t, 5), fences, nothing))
	one := fence.Grant{Name: t.Name() + "/57", Token: 9, Owner: "later"}
	require.NoError(t, run(fence.NewContext(t.Context(), one, nil), fences, nothing))
	var stale *fence.StaleError
	require.ErrorAs(t, run(underMany(t, 5), fences, nothing), &stale)
	assert.Equal(t, fence.StaleError{Name: one.Name, Presented: 5, Seen: 9}, *stale)
}

// underMany returns a context with more grants than one statement raises.
func underMany(t *testing.T, token fence.Token) context.Context {
	ctx := t.Context()
	for i := range 300 {
		ctx = fence.NewContext(ctx, fence.Grant{Name: t.Name() + "/" + strconv.Itoa(i), Token: token, Owner: "many"}, nil)
	}
	return ctx
}

func TestLibrariesAreFencedOnPostgreSQL(t *testing.T) {
	t.Parallel()
	url := postgres.Start(t)
	db := openDB(t, "pgx", url)
	pool, err := pgxpool.New(t.Context(), url)
	require.NoError(t, err)
	defer pool.Close()
	_, err = pool.Exec(t.Context(), pgstore.Schema())
	require.NoError(t, err)
	locks, err := guard.New(sqltest.PostgresStore(t, url))
	require.NoError(t, err)

	libraries := gormModes(t, sqlfence.Postgres, gormpostgres.New(gormpostgres.Config{Conn: db}))
	libraries["pgx"] = func(ctx context.Context, fences *sqlfence.Fence, work func() error) error {
		return withPgx(ctx, fences, pool, func(pgx.Tx) error { return work() })
	}
	for name, run := range libraries {
		t.Run(name, func(t *testing.T) {
			checkFencing(t, sqlfence.Postgres, db, run)
			leased := newFence(t, sqlfence.Postgres, "fences", sqlfence.Leases("holdfast"))
			assert.NoError(t, guard.Do(t.Context(), locks.Name(name), func(ctx context.Context) error { return run(ctx, leased, nothing) }))
			assert.ErrorIs(t, run(holding(t, fence.Grant{Token: 3}, nil), leased, nothing), fence.ErrStale, "there is no such lease")
		})
	}
}

func TestGORMIsFencedOnMariaDB(t *testing.T) {
	t.Parallel()
	db := openDB(t, "mysql", mysqlserver.Use(t, mysqlserver.MariaDB, mysqlserver.NoSync).DSN())
	for name, run := range gormModes(t, sqlfence.MySQL, gormmysql.New(gormmysql.Config{Conn: db})) {
		t.Run(name, func(t *testing.T) { checkFencing(t, sqlfence.MySQL, db, run) })
	}
}

func TestPoolsAndConnectionsAreRefused(t *testing.T) {
	for _, conn := range []any{new(pgxpool.Pool), new(pgxpool.Conn), new(pgx.Conn)} {
		assert.NotImplements(t, (*sqlfence.PgxTx[pgx.Row])(nil), conn)
	}
	for _, conn := range []sqlfence.Querier{new(sql.DB), new(sql.Conn), nil} {
		assert.ErrorContains(t, newFence(t, sqlfence.Postgres, "fences").RaiseIn(t.Context(), conn), "is not a transaction")
	}
}
