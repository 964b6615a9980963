package sqlfence_test

import (
	"context"
	"database/sql"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

// The first holder of an account loses it without noticing, and then writes under a lock inside.
func staleOuterLockIsRefused(t *testing.T, db database) {
	account, store := db.account(t), memstore.New()
	first, err := guard.New(store)
	require.NoError(t, err)
	second, err := guard.New(store)
	require.NoError(t, err)
	write := func(sum string) func(context.Context) error {
		return func(ctx context.Context) error {
			return db.fences.InTx(ctx, db.DB, func(_ context.Context, tx *sql.Tx) error { set(t, tx, account, sum); return nil })
		}
	}
	err = guard.Do(t.Context(), first.Name(account), func(ctx context.Context) error {
		require.NoError(t, guard.Do(ctx, first.Name(account, "customer"), write("9")))
		require.NoError(t, guard.Break(t.Context(), second.Name(account), fence.From(ctx)))
		require.NoError(t, guard.Do(t.Context(), second.Name(account), write("8")))
		return guard.Do(ctx, first.Name(account, "customer"), write("7"))
	})
	require.ErrorIs(t, err, fence.ErrStale)
	assert.Equal(t, 8, balance(t, db, account))
}

func outerLockAllowsOneTransactionAtATime(t *testing.T, db database) {
	nothing := func(context.Context, *sql.Tx) error { return nil }
	var nested context.Context
	require.NoError(t, db.fences.InTx(under(t.Context(), t.Name()+"/a", 33, "x"), db.DB, func(inside context.Context, _ *sql.Tx) error {
		nested = under(inside, t.Name()+"/b", 5, "x")
		require.ErrorContains(t, db.fences.InTx(nested, db.DB, nothing), "fence.By")
		return nil
	}))
	require.NoError(t, db.fences.InTx(nested, db.DB, nothing), "the first transaction has ended")
}
