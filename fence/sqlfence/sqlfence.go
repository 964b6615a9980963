// Package sqlfence makes an SQL database refuse the writes of those who have lost
// their lock. It works with the locks of any store.
//
//	fences, err := sqlfence.New(sqlfence.Postgres, "holdfast_fence") // a migration has run fences.Schema()
//
//	err = guard.Do(ctx, locks.Name("invoice", "42"), func(ctx context.Context) error {
//		return fences.InTx(ctx, db, func(ctx context.Context, tx *sql.Tx) error {
//			... // read and write in tx
//		})
//	})
//
// The table has a row for each lock that was used: the mark, which is the highest
// fencing token seen (see package fence). A transaction raises it first. A later
// holder's transaction then waits until the earlier one has ended, and reads what that
// has written; an earlier holder that comes late is refused with a
// [*fence.StaleError].
//
// # Locks in the same database
//
// If the locks are in PostgreSQL too, by package pgstore, and beside the data, say so:
//
//	fences, err := sqlfence.New(sqlfence.Postgres, "holdfast_fence", sqlfence.Leases("holdfast"))
//
// Then no other process is granted the lock while a transaction that raised the mark is open,
// even if the lease has ended: it gets guard.ErrHeld, or waits. No other lock store can
// promise that. A transaction whose lease is over before it begins is refused.
//
// A process that hangs or dies in such a transaction blocks the lock until the server notices: set
// idle_in_transaction_session_timeout, and client_connection_check_interval for long statements. Package
// pgstore reports the transaction as the holder, with the statement that ends it.
//
// # Isolation levels
//
// This holds at every isolation level. At REPEATABLE READ and SERIALIZABLE
// PostgreSQL may answer with a serialization failure (SQLSTATE 40001) instead of
// waiting, and MySQL at any level with a deadlock (error 1213) if several come at once for
// a new name: run the transaction again.
//
// # Drivers
//
// Tested are pgx, lib/pq, go-sql-driver/mysql and modernc.org/sqlite. Another driver must fail a
// Commit that the server has turned into a rollback. Use [RaisePgx] for a pgx.Tx, and
// [Fence.RaiseIn] for a transaction of GORM. SQLite needs a busy_timeout, or a
// later holder gets an error instead of waiting.
//
// # Marks
//
// Two stores whose locks have the same names, such as one redisstore with a Prefix and one without,
// need a table each.
//
// A forgotten mark lets a late write through, so nothing here deletes one. A row is some
// 100 bytes. Delete those of names that no process can still be working under.
package sqlfence

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-go/holdfast/fence"
)

// Fence keeps marks in one table. All methods may be called concurrently.
type Fence struct{ sql statements }

var tableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*(\.[A-Za-z_][A-Za-z0-9_]*)?$`)

// Option changes a [Fence].
type Option struct{ leases string }

// Leases names the table of package pgstore, "holdfast" or "schema.holdfast". It has to be in the
// database that is fenced, and all locks that the Fence is used under have to be in it. Whoever
// raises a mark needs the rights SELECT and UPDATE on it.
func Leases(table string) Option { return Option{table} }

// New returns a Fence for a table, which may be given as schema.table. It does not
// connect to the database. Letters, digits and underscores are allowed in names, and so are
// reserved words. Upper and lower case mean what they do in SQL without quotes.
func New(d Dialect, table string, opts ...Option) (*Fence, error) {
	of, known := dialects[d]
	if !known {
		return nil, fmt.Errorf("sqlfence: unknown dialect %q", d)
	}
	if !tableName.MatchString(table) {
		return nil, fmt.Errorf("sqlfence: %q is no name for a table", table)
	}
	grants := always
	for _, o := range opts {
		if d != Postgres || !tableName.MatchString(o.leases) {
			return nil, fmt.Errorf("sqlfence: no table %q of leases in %s", o.leases, d)
		}
		grants = strings.ReplaceAll(whileLeased, "%leases", d.quote(o.leases))
	}
	for _, statement := range []*string{&of.schema, &of.raise, &of.read} {
		*statement = strings.NewReplacer("%table", d.quote(table), "%grants", grants).Replace(*statement)
	}
	return &Fence{of}, nil
}

// Schema returns the statement that creates the table if it does not exist. Run it in
// a migration: two processes that create a table at the same time may get in each
// other's way.
func (f *Fence) Schema() string { return f.sql.schema }

// Raise lets the lock that ctx is under into tx, and raises the mark. It must be
// the first statement of tx: what was read before may be outdated. Do not call it under a
// savepoint or in a nested transaction, because rolling that back removes the protection.
//
// After an error roll tx back at once, since the next holder may be waiting for it.
// The error is a [*fence.StaleError], already passed to fence.Report, if a later
// holder was here, or with [Leases] if the lease is over. It is [fence.ErrMissing] if ctx
// is under no lock with a token.
//
// Another transaction that raises the same mark waits until tx has ended. So inside tx do not
// wait for a service that raises it, too: it would wait for tx.
//
// Under several locks it raises the marks of all of them, see fence.Grants. One statement raises up to 256,
// and always in the order of their names, so two transactions that each call Raise once do not deadlock on
// their marks. Raise waits for all of the marks before it refuses any.
func (f *Fence) Raise(ctx context.Context, tx *sql.Tx) error {
	return f.RaiseIn(ctx, tx)
}

// marksAtOnce limits the parameters of a statement. Each number of marks has a statement of its own, so it also limits
// how many of them a driver prepares and caches.
const marksAtOnce = 256

// raise stores each grant whose token is above its mark, and returns an error if any grant is stale.
func raise(ctx context.Context, store raiser, grants []fence.Grant) error {
	sorted := make([]fence.Grant, len(grants))
	for i, grant := range grants {
		sorted[i] = grant.Public()
	}
	byName := func(a, b fence.Grant) int { return strings.Compare(a.Name, b.Name) }
	slices.SortFunc(sorted, byName)
	marks := make(map[string]fence.Grant, len(grants))
	for part := range slices.Chunk(sorted, marksAtOnce) {
		stored, err := store(ctx, part)
		if err != nil {
			return fmt.Errorf("sqlfence: %w", err)
		}
		for _, mark := range stored {
			if _, wasRaised := slices.BinarySearchFunc(part, mark, byName); !wasRaised {
				return fmt.Errorf("sqlfence: the table has the row %q for a lock of another name: "+
					"its column \"name\" needs the type that Fence.Schema gives it, which tells all names apart", mark.Name)
			}
			marks[mark.Name] = mark
		}
	}
	for _, grant := range grants {
		mark, isLeased := marks[grant.Name]
		if !isLeased {
			return fmt.Errorf("sqlfence: %w", &fence.StaleError{Name: grant.Name, Presented: grant.Token})
		}
		if err := fence.Check(mark, grant); err != nil {
			return err
		}
	}
	return nil
}

// InTx runs fn in a transaction that is fenced by the lock that ctx is under: it
// begins the transaction, raises the mark, calls fn and commits. It rolls back if
// fn returns an error or panics, and if ctx ends before fn returns. If ctx ends later the
// commit may be carried out although InTx returns an error. After an error of
// [Fence.Raise] fn has not run. Do not commit or roll back in fn, and return each error of
// the database: MySQL ends the transaction at a deadlock, and what fn did next would count
// at once.
//
// fn's context is for its work. InTx with it is an error while the first transaction is open and the two have a lock
// in common, such as an outer one: it would wait for that transaction.
//
// The transaction has the isolation level that is db's default. For another one use
// BeginTx and Raise.
func (f *Fence) InTx(ctx context.Context, db *sql.DB, fn func(context.Context, *sql.Tx) error) error {
	grants, err := fence.Grants(ctx)
	if err != nil {
		return err
	}
	inside, end, err := f.open(ctx, db, grants)
	if err != nil {
		return err
	}
	defer end()
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() //nolint:errcheck // does nothing after Commit
	if err := raise(ctx, f.viaSQL(tx), grants); err != nil {
		_ = tx.Rollback() // observers may want the connection
		return fence.Report(ctx, err)
	}
	if err := fn(inside, tx); err != nil {
		return err
	}
	return tx.Commit()
}
