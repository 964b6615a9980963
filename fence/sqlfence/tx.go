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
	return raiseAndReport(ctx, f.viaSQL(tx))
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
	return raiseAndReport(ctx, func(ctx context.Context, grants []fence.Grant) ([]fence.Grant, error) {
		var (
			names, owners []string
			tokens        []int64
		)
		inOneRow := "WITH raised AS (" + f.sql.raiseFor(len(grants)) + ") SELECT array_agg(name), array_agg(token), array_agg(owner) FROM raised"
		if err := tx.QueryRow(ctx, inOneRow, rowsOf(grants)...).Scan(&names, &tokens, &owners); err != nil {
			return nil, err
		}
		marks := make([]fence.Grant, len(names))
		for i := range marks {
			marks[i] = fence.Grant{Name: names[i], Token: fence.Token(tokens[i]), Owner: owners[i]}
		}
		return marks, nil
	})
}

// raiser stores each grant unless a higher token is stored for its name, and returns the marks in any order.
// With [Leases] it returns none for a lease that is over.
type raiser func(context.Context, []fence.Grant) (marks []fence.Grant, err error)

func raiseAndReport(ctx context.Context, store raiser) error {
	grants, err := fence.Grants(ctx)
	if err != nil {
		return err
	}
	return fence.Report(ctx, raise(ctx, store, grants))
}

func (f *Fence) viaSQL(tx Querier) raiser {
	return func(ctx context.Context, grants []fence.Grant) ([]fence.Grant, error) {
		upsert := f.sql.raiseFor(len(grants))
		if f.sql.read == "" {
			return queryMarks(ctx, tx, upsert, rowsOf(grants))
		}
		if _, err := tx.ExecContext(ctx, upsert, rowsOf(grants)...); err != nil {
			return nil, err
		}
		names := make([]any, len(grants))
		for i, g := range grants {
			names[i] = g.Name
		}
		return queryMarks(ctx, tx, f.sql.readFor(len(grants)), names)
	}
}

// rowsOf returns the arguments for [statements.raiseFor].
func rowsOf(grants []fence.Grant) []any {
	args := make([]any, 0, 3*len(grants))
	for _, g := range grants {
		args = append(args, g.Name, int64(g.Token), g.Owner)
	}
	return args
}

func queryMarks(ctx context.Context, tx Querier, query string, args []any) (marks []fence.Grant, err error) {
	rows, err := tx.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer func() { err = cmp.Or(err, rows.Close()) }()
	var mark fence.Grant
	for rows.Next() {
		if err := rows.Scan(&mark.Name, &mark.Token, &mark.Owner); err != nil {
			return nil, err
		}
		marks = append(marks, mark)
	}
	return marks, rows.Err()
}
