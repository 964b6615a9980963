package sqlfence

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"

	"github.com/holdfast-go/holdfast/fence"
)

// Querier runs statements as package database/sql does. GORM's ConnPool and the DBTX that sqlc
// generates for database/sql implement it.
type Querier interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// RaiseIn is [Fence.Raise] for a transaction that a library has wrapped. Inside GORM's Transaction:
//
//	err := fences.RaiseIn(ctx, tx.Statement.ConnPool)
//
// It returns an error, and sends nothing, unless tx also has the methods Commit and Rollback
// of [sql.Tx]. On a pool or a plain connection the check would be committed by itself and would
// protect no later statement.
func (f *Fence) RaiseIn(ctx context.Context, tx Querier) error {
	if _, ok := tx.(driver.Tx); !ok {
		return fmt.Errorf("sqlfence: %T is not a transaction: begin one and pass that", tx)
	}
	return fence.Report(ctx, f.raise(ctx, f.viaSQL(tx)))
}

// PgxTx is the part of pgx.Tx that [RaisePgx] needs. R is pgx.Row, which the compiler infers.
type PgxTx[R any] interface {
	QueryRow(ctx context.Context, query string, args ...any) R

	// Commit is never called. It makes passing a pool or a connection a compile error.
	Commit(ctx context.Context) error
}

// RaisePgx is [Fence.Raise] for a transaction of pgx 5. f must be for [Postgres].
//
//	err := sqlfence.RaisePgx(ctx, fences, tx)
func RaisePgx[R interface{ Scan(dest ...any) error }](ctx context.Context, f *Fence, tx PgxTx[R]) error {
	return fence.Report(ctx, f.raise(ctx, func(ctx context.Context, g fence.Grant) (highest fence.Grant, err error) {
		err = tx.QueryRow(ctx, f.sql.raise, g.Name, int64(g.Token), g.Owner).Scan(&highest.Token, &highest.Owner)
		return highest, err
	}))
}

// raiser stores a grant unless a higher token is stored, and returns the stored token and owner.
// Its error matches sql.ErrNoRows if [Leases] is set and the lease is over.
type raiser func(context.Context, fence.Grant) (highest fence.Grant, err error)

func (f *Fence) viaSQL(tx Querier) raiser {
	return func(ctx context.Context, g fence.Grant) (fence.Grant, error) {
		token := int64(g.Token)
		if f.sql.read == "" {
			return queryGrant(ctx, tx, f.sql.raise, g.Name, token, g.Owner)
		}
		if _, err := tx.ExecContext(ctx, f.sql.raise, g.Name, token, g.Owner, token, g.Owner, token); err != nil {
			return fence.Grant{}, err
		}
		return queryGrant(ctx, tx, f.sql.read, g.Name)
	}
}

// queryGrant avoids QueryRowContext: when GORM cannot prepare a statement, that method drops
// the error and returns a Row whose Scan panics.
func queryGrant(ctx context.Context, tx Querier, query string, args ...any) (g fence.Grant, err error) {
	rows, err := tx.QueryContext(ctx, query, args...)
	if err != nil {
		return g, err
	}
	defer func() { err = cmp.Or(err, rows.Close()) }()
	if !rows.Next() {
		return g, cmp.Or(rows.Err(), sql.ErrNoRows)
	}
	err = rows.Scan(&g.Token, &g.Owner)
	return g, err
}
