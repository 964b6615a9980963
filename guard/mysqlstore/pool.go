package mysqlstore

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// limitLockWaits has the server end a statement before the store gives up on it. MySQL does not notice
// that the client of a waiting statement has left, so each abandoned one would keep its session. The
// limits are in seconds and apply to each wait; two waits fit into [storekit.CallLimit].
const limitLockWaits = `SET SESSION lock_wait_timeout = 4, SESSION innodb_lock_wait_timeout = 4`

// pool runs statements and classifies their errors.
type pool struct {
	db       *sql.DB
	life     context.Context
	end      context.CancelFunc
	queue    queue
	narrowed atomic.Bool
	redial   redial
	logins   *logins

	connector bool // The user's connector makes the connections.

	// Each verb needs a right of its own, so a read that succeeds says nothing about a write.
	access storekit.Access
	rights map[string]*storekit.Access
}

func newPool(db *sql.DB, logins *logins) *pool {
	db.SetConnMaxIdleTime(time.Minute) // Firewalls forget idle connections.
	p := &pool{db: db, logins: logins, queue: newQueue()}
	p.rights = map[string]*storekit.Access{"SELECT": {}, "INSERT": {}, "UPDATE": {}, "DELETE": {}}
	p.life, p.end = context.WithCancel(untraced.Background)
	p.widen()
	return p
}

func (p *pool) close() error {
	p.end()
	return p.db.Close()
}

func (p *pool) hasIdle() bool { return p.db.Stats().Idle > 0 }

// dropIdle follows a failure or a long silence, since the other connections lead to the same server.
func (p *pool) dropIdle() {
	p.db.SetMaxIdleConns(0)
	p.db.SetMaxIdleConns(connections)
}

// widen leaves it to p.queue to make statements wait.
func (p *pool) widen() {
	p.narrowed.Store(false)
	p.db.SetMaxOpenConns(maxStatements)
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

// run returns when ctx ends, but a statement that has been sent goes on and keeps its connection. To
// cancel it would free a slot in the pool while the server still has the session.
func (p *pool) run(ctx context.Context, verb string, statement func(context.Context, *sql.Conn) error) error {
	// The pause comes first, since statements that spent it in their places would build up a backlog.
	if err := p.redial.await(ctx, p.hasIdle); err != nil {
		return p.classify(verb, err)
	}
	leave, err := p.queue.enter(ctx)
	if err != nil {
		return err
	}
	err = storekit.Await(ctx, func() error {
		defer leave()
		err := p.sendOrShare(ctx, statement)
		if dial, failed := errors.AsType[*safesql.DialError](err); failed {
			p.redial.fail(dial.Began, err)
		}
		return p.classify(verb, err)
	})
	if errors.Is(err, storekit.ErrSilent) { // The caller adds that text itself.
		return ctx.Err()
	}
	return err
}

// sendOrShare is send, but at the server's limit of connections the statement waits for an open one.
func (p *pool) sendOrShare(ctx context.Context, statement func(context.Context, *sql.Conn) error) error {
	for tries := 1; ; tries++ {
		err := p.send(ctx, statement)
		if !matches(full, err) { // After that error the statement has not run.
			return err
		}
		hasOpen := p.narrow()
		if !hasOpen || tries == connections {
			return err
		}
	}
}

// send makes three attempts on bad connections, as [sql.DB] does and [sql.Conn] does not.
func (p *pool) send(ctx context.Context, statement func(context.Context, *sql.Conn) error) error {
	for tries := 1; ; tries++ {
		conn, err := p.connect(ctx)
		if err != nil {
			return unsentError{err}
		}
		p.redial.succeed()
		err = p.sendOn(conn, statement)
		if !errors.Is(err, driver.ErrBadConn) || tries == 3 {
			return err
		}
		if tries == 2 {
			p.dropIdle()
		}
	}
}

// connect takes a connection from the pool.
func (p *pool) connect(ctx context.Context) (*sql.Conn, error) {
	conn, err := safesql.Conn(ctx, p.db)
	if err != nil && p.db.Stats().OpenConnections == 0 {
		p.logins.pause.startOver()
	}
	if p.connector && matches(untrusted, err) && !matches(noTLS, err) {
		return nil, connectorError{err}
	}
	return conn, err
}

// sendOn runs a statement and gives its connection back. Silence counts from here, since the time of a slow
// login says nothing about the idle connections, which may have just been opened.
func (p *pool) sendOn(conn *sql.Conn, statement func(context.Context, *sql.Conn) error) error {
	ctx, cancel := context.WithTimeout(p.life, storekit.CallLimit)
	defer cancel()
	silence := time.AfterFunc(time.Second, p.dropIdle)
	err := statement(ctx, conn)
	silence.Stop()
	// A session keeps the expired password and the database-wide rights that it had at its login.
	needsLogin := matches(refused, err) || matches(denied, err) || matches(noColumn, err)
	if needsLogin || ctx.Err() != nil {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // This closes it.
	}
	_ = conn.Close()
	return err
}

// query never calls each after it has returned, although the statement may still be running.
func (p *pool) query(ctx context.Context, query string, each func(*sql.Rows) error) error {
	var scanning sync.Mutex
	defer func() { scanning.Lock(); defer scanning.Unlock() }()
	scan := func(rows *sql.Rows) error {
		scanning.Lock()
		defer scanning.Unlock()
		if err := ctx.Err(); err != nil {
			return err
		}
		return each(rows)
	}
	return p.run(ctx, "SELECT", func(ctx context.Context, conn *sql.Conn) error {
		rows, err := conn.QueryContext(ctx, query)
		if matches(hungUp, err) { // The driver cannot know that this statement may be sent again.
			return fmt.Errorf("%w (%w)", err, driver.ErrBadConn)
		}
		if err != nil {
			return err
		}
		defer rows.Close()
		for err == nil && rows.Next() {
			err = scan(rows)
		}
		return cmp.Or(err, rows.Err())
	})
}

// effect is what the server reports of an INSERT, UPDATE or DELETE.
type effect struct {
	changed bool
	id      int64 // the argument of LAST_INSERT_ID
}

func (p *pool) exec(ctx context.Context, statement string, args ...[]byte) (effect, error) {
	var e effect
	verb, _, _ := strings.Cut(statement, " ")
	err := p.run(ctx, verb, func(ctx context.Context, conn *sql.Conn) error {
		result, err := execWith(ctx, conn, statement, args)
		if err != nil {
			if matches(conflicted, err) {
				return nil
			}
			return err
		}
		n, err := result.RowsAffected()
		e.changed = n > 0
		e.id, _ = result.LastInsertId() // Without it a write counts as lost, and the next read corrects that.
		return err
	})
	if err != nil { // The statement may still be running.
		return effect{}, err
	}
	return e, nil
}
