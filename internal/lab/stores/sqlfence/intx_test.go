package sqlfence_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
)

var errShort = errors.New("not enough left")

// However a transaction ends, nothing of it is left but what was committed, and the
// next holder gets in at once.
func inTxEnds(t *testing.T, db database) {
	account := db.account(t)
	token := fence.Token(33)
	for _, tc := range []struct {
		name string
		fn   func(cancel func(), tx *sql.Tx) error
		left int
	}{
		{"work is done", func(func(), *sql.Tx) error { return nil }, 9},
		{"work fails", func(func(), *sql.Tx) error { return errShort }, 9},
		{"work panics", func(func(), *sql.Tx) error { panic("lost my way") }, 9},
		{"context ends", func(cancel func(), _ *sql.Tx) error { cancel(); return nil }, 9},
		{"context ends during a statement", func(cancel func(), tx *sql.Tx) error {
			cancel()
			_, err := tx.Exec("UPDATE accounts SET balance = 0")
			return err
		}, 9},
		{"work is done again", func(func(), *sql.Tx) error { return nil }, 8},
	} {
		t.Run(tc.name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(under(t.Context(), account, token, "a"))
			defer cancel()
			token++ // so that each has to get past the mark of the one before
			err := errors.New("it panicked")
			func() {
				defer func() { _ = recover() }()
				err = db.fences.InTx(ctx, db.DB, func(_ context.Context, tx *sql.Tx) error {
					set(t, tx, account, "balance - 1")
					return tc.fn(cancel, tx)
				})
			}()
			if ctx.Err() != nil {
				db.awaitIdle(t)
			}
			assert.Zero(t, db.Stats().InUse)
			if tc.name == "work fails" {
				assert.Equal(t, errShort, err)
			}
			assert.Equal(t, tc.name == "work is done" || tc.name == "work is done again", err == nil, err)
			assert.Equal(t, tc.left, balance(t, db, account))
		})
	}
}

// The one who is told may use the database, even if there is one connection only.
func refusedInTxHoldsNothing(t *testing.T, db database) {
	account := db.account(t)
	ctx := under(t.Context(), account, 34, "b")
	require.NoError(t, db.fences.InTx(ctx, db.DB, func(context.Context, *sql.Tx) error { return nil }))

	db.SetMaxOpenConns(1)
	defer db.SetMaxOpenConns(0)
	told := 0
	late := fence.NewContext(t.Context(), fence.Grant{Name: account, Token: 33, Owner: "a"}, func(*fence.StaleError) {
		told++
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		assert.NoError(t, db.fences.InTx(ctx, db.DB, func(context.Context, *sql.Tx) error { return nil }))
	})
	for _, ctx := range []context.Context{late, t.Context()} {
		err := db.fences.InTx(ctx, db.DB, func(context.Context, *sql.Tx) error {
			t.Error("the work ran")
			return nil
		})
		assert.True(t, errors.Is(err, fence.ErrStale) || errors.Is(err, fence.ErrMissing), err)
	}
	assert.Equal(t, 1, told)
	assert.Zero(t, db.Stats().InUse)
}

func inTxWithinInTxIsRefused(t *testing.T, db database) {
	account := db.account(t)
	ctx := under(t.Context(), account, 33, "a")
	nothing := func(context.Context, *sql.Tx) error { return nil }
	require.NoError(t, db.fences.InTx(ctx, db.DB, func(ctx context.Context, _ *sql.Tx) error {
		err := db.fences.InTx(ctx, db.DB, nothing)
		assert.ErrorContains(t, err, "is open already")
		return nil
	}))
	require.NoError(t, db.fences.InTx(ctx, db.DB, nothing), "one after the other")
}
