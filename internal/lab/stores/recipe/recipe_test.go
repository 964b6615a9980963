// Package recipe_test runs the manual's recipes for SQL databases on real servers.
package recipe_test

import (
	"context"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

func fenceInvoice(ctx context.Context, tx pgx.Tx, id int) error {
	grant, err := fence.Require(ctx)
	if err != nil {
		return err
	}
	var highest fence.Token
	row := tx.QueryRow(ctx, "UPDATE invoices SET token = GREATEST(token, $1) WHERE id = $2 RETURNING token", int64(grant.Token), id)
	if err := row.Scan(&highest); err != nil {
		return err
	}
	if highest > grant.Token { // Report passes the refusal on to the Guard and its observers.
		return fence.Report(ctx, &fence.StaleError{Name: grant.Name, Presented: grant.Token, Seen: highest})
	}
	return nil
}

func TestALockFreedBySQLIsFencedOffInPgx(t *testing.T) {
	ctx, url := t.Context(), postgres.Start(t)
	pool, err := pgxpool.New(ctx, url)
	require.NoError(t, err)
	defer pool.Close()
	_, err = pool.Exec(ctx, pgstore.Schema()+"; CREATE TABLE invoices AS SELECT 42 AS id, 0::bigint AS token")
	require.NoError(t, err)
	store := sqltest.PostgresStore(t, url)
	acquire := func() *guard.Lock {
		locks, err := guard.New(store, guard.Label("web-1"), guard.TTL(time.Hour), guard.Wait(time.Minute))
		require.NoError(t, err)
		lock, err := guard.Acquire(ctx, locks.Name("invoice", "42"))
		require.NoError(t, err)
		return lock
	}
	write := func(lock *guard.Lock) error {
		return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error { return fenceInvoice(lock.Context(), tx, 42) })
	}
	page, err := os.ReadFile("../../../../docs/stores/postgresql.md")
	require.NoError(t, err)
	list := regexp.MustCompile(`SELECT name, label[^;]*`).Find(page)
	free := regexp.MustCompile(`(SELECT holdfast_break\(.*, )\d+`).FindSubmatch(page)
	require.NotNil(t, free)

	first := acquire()
	defer first.Release()
	require.NoError(t, write(first))
	var label, answer string
	var token int64
	require.NoError(t, pool.QueryRow(ctx, string(list)).Scan(nil, &label, &token, nil))
	assert.Equal(t, "web-1", label)
	require.NoError(t, pool.QueryRow(ctx, string(free[1])+"$1)", token).Scan(&answer))
	require.Equal(t, "broken", answer)

	second := acquire()
	defer second.Release()
	assert.NoError(t, write(second))
	assert.ErrorIs(t, write(first), fence.ErrStale)
	assert.ErrorIs(t, guard.Cause(first.Context()), fence.ErrStale, "the Guard has not learned of the refusal")

	// The manual's advice for nested locks keeps the inner lock's higher token out of the row.
	locks, err := guard.New(store)
	require.NoError(t, err)
	assert.NoError(t, guard.Do(second.Context(), locks.Name("customer", "1"), func(ctx context.Context) error {
		ctx = fence.By(ctx, locks.Name("invoice", "42").String())
		return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error { return fenceInvoice(ctx, tx, 42) })
	}))
	assert.NoError(t, write(second))

	// A missing row must not pass for a stale token, after which a job would be repeated.
	err = pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error { return fenceInvoice(second.Context(), tx, 43) })
	assert.ErrorIs(t, err, pgx.ErrNoRows)
}
