package sqlfence_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/fence/sqlfence"
)

// manyNames returns n names, which also have what a statement must not take for SQL.
func manyNames(t *testing.T, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("%s/%d ü'?$1%%rows", t.Name(), i)
	}
	return names
}

func underAll(ctx context.Context, names []string, token fence.Token) context.Context {
	for _, name := range names {
		ctx = under(ctx, name, token, strconv.Itoa(int(token)))
	}
	return ctx
}

// raise commits a transaction that only raises the marks.
func (db database) raise(ctx context.Context) error {
	tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: db.level})
	if err != nil {
		return err
	}
	if err := db.fences.Raise(ctx, tx); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	return tx.Commit()
}

func oneStaleTokenRefusesAll(t *testing.T, db database) {
	for _, tc := range []struct{ names, stale int }{{100, 0}, {100, 57}, {100, 99}, {257, 99}, {600, 599}} {
		t.Run(fmt.Sprint(tc), func(t *testing.T) {
			names := manyNames(t, tc.names)
			require.NoError(t, db.raise(underAll(t.Context(), names, 5)))
			require.NoError(t, db.raise(underAll(t.Context(), names, 5)), "a holder may write again")
			require.NoError(t, db.raise(under(t.Context(), names[tc.stale], 9, "later")))

			err := db.fences.InTx(underAll(t.Context(), names, 7), db.DB, func(context.Context, *sql.Tx) error {
				t.Error("the work has run")
				return nil
			})
			var stale *fence.StaleError
			require.ErrorAs(t, err, &stale)
			assert.Equal(t, fence.StaleError{Name: names[tc.stale], Presented: 7, Seen: 9}, *stale)

			others := slices.Delete(names, tc.stale, tc.stale+1)
			require.NoError(t, db.raise(underAll(t.Context(), others, 6)), "the refused transaction has raised nothing")
			for _, name := range []string{others[0], others[len(others)-1]} {
				require.ErrorIs(t, db.raise(under(t.Context(), name, 5, "5")), fence.ErrStale)
			}
		})
	}
}

// A third transaction has the mark in the middle until both wait. By then each would have the marks on its side of it,
// if it took them in the order of its locks.
func oppositeOrdersDoNotDeadlock(t *testing.T, db database) {
	for _, n := range []int{3, 100, 600} {
		t.Run(strconv.Itoa(n), func(t *testing.T) {
			forward := manyNames(t, n)
			backward := slices.Clone(forward)
			slices.Reverse(backward)
			require.NoError(t, db.raise(underAll(t.Context(), forward, 5)))
			middle := under(t.Context(), forward[n/2], 5, "5")
			third := db.begin(middle, t)
			require.NoError(t, db.fences.Raise(middle, third))

			var both sync.WaitGroup
			defer both.Wait()
			defer func() { assert.NoError(t, third.Rollback()) }()
			for _, names := range [][]string{forward, backward} {
				both.Go(func() {
					if err := db.raise(underAll(t.Context(), names, 5)); !isSerializationFailure(err) {
						assert.NoError(t, err)
					}
				})
			}
			db.awaitBlocked(t, 2)
		})
	}
}

// isSerializationFailure reports the error that PostgreSQL may return instead of waiting, above READ COMMITTED. A deadlock is 40P01.
func isSerializationFailure(err error) bool {
	state, ok := errors.AsType[interface {
		error
		SQLState() string
	}](err)
	return ok && state.SQLState() == "40001"
}

// awaitBlocked waits until n transactions wait for a row. SQLite has one writer at a time, and no such waits.
func (db database) awaitBlocked(t *testing.T, n int) {
	t.Helper()
	if db.countBlocked == "" {
		return
	}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		var blocked int
		require.NoError(c, db.QueryRowContext(t.Context(), db.countBlocked).Scan(&blocked))
		assert.Equal(c, n, blocked)
	}, 30*time.Second, 5*time.Millisecond)
}

// The transaction has nearly all rows of its table, which invites a scan.
func otherMarksStayUnlocked(t *testing.T, db database) {
	if db.countBlocked == "" {
		return // SQLite has one writer at a time.
	}
	db = db.withTable(t, "few_marks_"+strconv.Itoa(int(db.level)))
	names := manyNames(t, 100)
	require.NoError(t, db.raise(underAll(t.Context(), names, 5)))
	other := names[50]
	ctx := underAll(t.Context(), slices.Delete(names, 50, 51), 5)
	tx := db.begin(ctx, t)
	require.NoError(t, db.fences.Raise(ctx, tx))

	limited, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	require.NoError(t, db.raise(underAll(limited, []string{other, other + " and a new one"}, 6)))
	require.NoError(t, tx.Rollback())
}

// The transaction in the middle has other locks than the first and the last.
func outerTransactionsCountToo(t *testing.T, db database) {
	if db.countBlocked == "" {
		return // SQLite has one writer at a time.
	}
	names := manyNames(t, 2)
	ctx := underAll(t.Context(), names, 5)
	err := db.fences.InTx(fence.By(ctx, names[0]), db.DB, func(ctx context.Context, _ *sql.Tx) error {
		return db.fences.InTx(fence.By(ctx, names[1]), db.DB, func(ctx context.Context, _ *sql.Tx) error {
			limited, cancel := context.WithTimeout(fence.By(ctx, names[0]), 10*time.Second)
			defer cancel()
			return db.fences.InTx(limited, db.DB, func(context.Context, *sql.Tx) error { return nil })
		})
	})
	require.ErrorContains(t, err, strconv.Quote(names[0])+" is open already")
}

// countingTx counts the statements of a transaction.
type countingTx struct {
	*sql.Tx

	statements int
}

func (c *countingTx) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	c.statements++
	return c.Tx.ExecContext(ctx, query, args...)
}

func (c *countingTx) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	c.statements++
	return c.Tx.QueryContext(ctx, query, args...)
}

func marksShareStatements(t *testing.T, db database) {
	for names, upserts := range map[int]int{1: 1, 100: 1, 256: 1, 257: 2} {
		ctx := underAll(t.Context(), manyNames(t, names), 5)
		tx := &countingTx{Tx: db.begin(ctx, t)}
		require.NoError(t, db.fences.RaiseIn(ctx, tx))
		require.NoError(t, tx.Rollback())
		want := upserts
		if db.dialect == sqlfence.MySQL { // A read follows each upsert.
			want *= 2
		}
		assert.Equal(t, want, tx.statements, "%d names", names)
	}
}

func TestATableThatIgnoresCaseIsNotTakenForAStaleToken(t *testing.T) {
	db, err := sql.Open("sqlite", "file:"+filepath.Join(t.TempDir(), "db"))
	require.NoError(t, err)
	defer db.Close()
	_, err = db.ExecContext(t.Context(), "CREATE TABLE marks (name TEXT COLLATE NOCASE PRIMARY KEY, token INTEGER, owner TEXT)")
	require.NoError(t, err)
	own := database{DB: db, dialect: sqlfence.SQLite}.withTable(t, "marks")
	require.NoError(t, own.raise(under(t.Context(), "user/Bob", 5, "a")))
	err = own.raise(under(t.Context(), "user/bob", 6, "b"))
	require.ErrorContains(t, err, `the row "user/Bob" for a lock of another name`)
	require.NotErrorIs(t, err, fence.ErrStale)
	require.NoError(t, own.raise(under(t.Context(), "user/Bob", 6, "b")))
}
