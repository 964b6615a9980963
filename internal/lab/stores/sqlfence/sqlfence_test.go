package sqlfence_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
)

func tokensMayNotFall(t *testing.T, db database) {
	for _, step := range []struct {
		token fence.Token
		owner string
		seen  fence.Token // 0 if it is let in
	}{
		{33, "a", 0}, {33, "a", 0}, {34, "b", 0}, {33, "a", 34}, {34, "c", 34}, {34, "b", 0},
		{1<<53 - 1, "d", 0}, {34, "b", 1<<53 - 1},
	} {
		var told *fence.StaleError
		grant := fence.Grant{Name: t.Name(), Token: step.token, Owner: step.owner}
		ctx := fence.NewContext(t.Context(), grant, func(e *fence.StaleError) { told = e })
		tx := db.begin(ctx, t)
		err := db.fences.Raise(ctx, tx)
		if step.seen == 0 {
			require.NoError(t, err, step)
			require.NoError(t, tx.Commit())
			assert.Nil(t, told)
			continue
		}
		require.NoError(t, tx.Rollback())
		var stale *fence.StaleError
		require.ErrorAs(t, err, &stale, step)
		assert.Equal(t, fence.StaleError{Name: t.Name(), Presented: step.token, Seen: step.seen}, *stale)
		assert.Equal(t, stale, told)
	}
}

// Holder 33 reads, pauses until its lease is over and holder 34 has been there, and
// writes what follows from its old read.
func lateWriteLosesAnUpdate(t *testing.T, db database) {
	for _, raise := range []bool{false, true} {
		t.Run(fmt.Sprint(raise), func(t *testing.T) {
			account := db.account(t)
			begin := func(token fence.Token) (*sql.Tx, error) {
				ctx := under(t.Context(), account, token, fmt.Sprint(token))
				tx := db.begin(ctx, t)
				if !raise {
					return tx, nil
				}
				return tx, db.fences.Raise(ctx, tx)
			}
			late, err := begin(33)
			require.NoError(t, err)
			seen := balance(t, late, account)
			require.NoError(t, late.Commit())

			next, err := begin(34)
			require.NoError(t, err)
			set(t, next, account, "balance - 2")
			require.NoError(t, next.Commit())

			late, err = begin(33)
			if raise {
				require.ErrorIs(t, err, fence.ErrStale)
				require.NoError(t, late.Rollback())
				assert.Equal(t, 8, balance(t, db, account))
				return
			}
			set(t, late, account, strconv.Itoa(seen-1))
			require.NoError(t, late.Commit())
			assert.Equal(t, 9, balance(t, db, account), "the 2 are lost")
		})
	}
}

// The lease of holder 33 ends while its transaction is open.
func nextHolderWaits(t *testing.T, db database) {
	account := db.account(t)
	other := account + " and another"
	first, next := under(t.Context(), account, 33, "a"), under(under(t.Context(), other, 5, "b"), account, 34, "b")
	next = fence.By(next, other, account) // the first mark is no reason to read what was there before the second
	open := db.begin(first, t)
	require.NoError(t, db.fences.Raise(first, open))
	seen := balance(t, open, account)

	impatient, cancel := context.WithTimeout(next, 100*time.Millisecond)
	defer cancel()
	tx, err := db.BeginTx(impatient, &sql.TxOptions{Isolation: db.level})
	if err == nil {
		err = db.fences.Raise(impatient, tx)
		_ = tx.Rollback()
	}
	require.Error(t, err)
	require.Error(t, impatient.Err(), "it waited: %v", err)

	set(t, open, account, strconv.Itoa(seen-1))
	committed := make(chan error, 1)
	time.AfterFunc(20*time.Millisecond, func() { committed <- open.Commit() }) // most likely somebody waits by then
	for {
		tx := db.begin(next, t)
		err := db.fences.Raise(next, tx)
		if state := (interface{ SQLState() string })(nil); errors.As(err, &state) && state.SQLState() == "40001" {
			require.NoError(t, tx.Rollback())
			continue // as documented for PostgreSQL
		}
		require.NoError(t, err)
		assert.Equal(t, 9, balance(t, tx, account))
		require.NoError(t, tx.Commit())
		break
	}
	require.NoError(t, <-committed)
}

// Under guard.All the marks of all names are raised, and any later holder counts.
func eachOfSeveral(t *testing.T, db database) {
	a, b := t.Name()+"/a", t.Name()+"/b"
	ctx := under(under(t.Context(), a, 33, "x"), b, 5, "x")
	nothing := func(context.Context, *sql.Tx) error { return nil }
	require.NoError(t, db.fences.InTx(fence.By(ctx, a, b), db.DB, func(inside context.Context, tx *sql.Tx) error {
		require.ErrorIs(t, db.fences.Raise(fence.By(inside, "c"), tx), fence.ErrMissing)
		for _, name := range []string{a, b} {
			require.ErrorContains(t, db.fences.InTx(fence.By(inside, name), db.DB, nothing), "is open already")
		}
		return nil
	}))
	for name, token := range map[string]fence.Token{a: 33, b: 5} {
		late := under(t.Context(), name, token-1, "w")
		tx := db.begin(late, t)
		require.ErrorIs(t, db.fences.Raise(late, tx), fence.ErrStale)
		require.NoError(t, tx.Rollback())
	}
}

// A transaction has its snapshot from before the next holder came.
func secondMarkIsReadAsItIs(t *testing.T, db database) {
	if db.level == sql.LevelDefault {
		return // SQLite has one writer at a time: nobody can come between
	}
	a, b := t.Name()+"/a", t.Name()+"/b"
	ctx := under(under(t.Context(), a, 33, "x"), b, 5, "x")
	require.NoError(t, db.fences.InTx(fence.By(ctx, a), db.DB, func(context.Context, *sql.Tx) error { return nil }))
	tx := db.begin(ctx, t)
	require.NoError(t, db.fences.Raise(fence.By(ctx, b), tx))
	require.NoError(t, db.fences.InTx(under(t.Context(), a, 34, "y"), db.DB, func(context.Context, *sql.Tx) error { return nil }))
	require.Error(t, db.fences.Raise(fence.By(ctx, a), tx))
}
