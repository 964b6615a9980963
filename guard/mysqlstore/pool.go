package mysqlstore

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

const connections = 16

// The driver is not imported, so errors are recognized by their text.
//
// Source: https://dev.mysql.com/doc/mysql-errors/8.4/en/server-error-reference.html
var (
	conflicted = regexp.MustCompile(`^Error (1020|1062|1213)\b`)                                                                  // changed row, duplicate key, deadlock
	unprepared = regexp.MustCompile(`^Error (1054|1142|1143|1146)\b`)                                                             // missing column, right or table
	refused    = regexp.MustCompile(`^Error (1044|1045|1046|1049|1130|1193|1231|1698|1820|1862|3118|3159|4151)\b`)                // login, database or parameter
	full       = regexp.MustCompile(`^Error (1040|1203|1226)\b`)                                                                  // too many connections
	mistyped   = regexp.MustCompile(`^Error (1064|1115|1229|1232|1238|1253|1273|1298)\b|^unknown collation|^this user requires `) // a parameter of the DSN
	untrusted  = regexp.MustCompile(`x509: |does not support TLS`)
)

// pool runs statements and classifies their errors.
type pool struct {
	db       *sql.DB
	running  chan struct{} // It has one element for each statement in its first second.
	narrowed atomic.Bool
	reached  atomic.Bool // From then on a TLS error is an outage, as in a rotation of certificates.
}

// dropIdle follows a failure or a long silence, since the other connections lead to the same server.
func (p *pool) dropIdle() {
	p.db.SetMaxIdleConns(0)
	p.db.SetMaxIdleConns(connections)
}

// widen leaves room to replace every connection, since a dead one stays in use until its deadline.
func (p *pool) widen() {
	p.narrowed.Store(false)
	p.db.SetMaxOpenConns(2 * connections)
	p.db.SetMaxIdleConns(connections)
}

// narrow makes statements share the open connections for a second. It reports whether there are any.
func (p *pool) narrow() bool {
	open := p.db.Stats().OpenConnections
	p.db.SetMaxOpenConns(max(open, 1))
	if !p.narrowed.Swap(true) {
		time.AfterFunc(time.Second, p.widen)
	}
	return open > 0
}

func (p *pool) run(ctx context.Context, statement func() error) error {
	select {
	case p.running <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	leave := sync.OnceFunc(func() { <-p.running })
	defer leave()
	defer time.AfterFunc(time.Second, func() { p.dropIdle(); leave() }).Stop()
	err := statement()
	for tries := 1; err != nil && full.MatchString(err.Error()); tries++ { // The statement has not run.
		if !p.narrow() || tries == connections {
			return err
		}
		err = statement()
	}
	switch {
	case err == nil:
		p.reached.Store(true)
		return nil
	case unprepared.MatchString(err.Error()):
		return fmt.Errorf("%w: run mysqlstore.Schema in a migration, and GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast: %w", guard.ErrUnsupported, err)
	case refused.MatchString(err.Error()), mistyped.MatchString(err.Error()), !p.reached.Load() && untrusted.MatchString(err.Error()):
		return storekit.MaybeGranted(storekit.Permanent(err)) // database/sql may have sent it on another connection before.
	}
	p.dropIdle()
	return err
}

func (p *pool) query(ctx context.Context, query string, each func(*sql.Rows) error) error {
	return p.run(ctx, func() error {
		rows, err := p.db.QueryContext(ctx, query)
		if err != nil {
			return err
		}
		defer rows.Close()
		for err == nil && rows.Next() {
			err = each(rows)
		}
		return cmp.Or(err, rows.Err())
	})
}

func (p *pool) exec(ctx context.Context, statement string) (changed bool, err error) {
	var n int64
	err = p.run(ctx, func() error {
		result, err := p.db.ExecContext(ctx, statement)
		if err == nil {
			n, err = result.RowsAffected()
		} else if conflicted.MatchString(err.Error()) {
			err = nil
		}
		return err
	})
	return n > 0, err
}
