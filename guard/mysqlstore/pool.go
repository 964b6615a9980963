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
	"time"

	"github.com/holdfast-go/holdfast/guard/internal/cas"
	"github.com/holdfast-go/holdfast/guard/internal/safesql"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// limitLockWaits has the server end a statement before the store gives up on it. MySQL does not notice
// that the client of a waiting statement has left, so each abandoned one would keep its session. The
// limits are in seconds and apply to each wait; two waits fit into [storekit.CallLimit].
const limitLockWaits = `SET SESSION lock_wait_timeout = 4, SESSION innodb_lock_wait_timeout = 4`

// maxTries is how often a statement is sent on bad connections, as [sql.DB] does and [sql.Conn] does not.
const maxTries = 3

const (
	// returnAfter is short because a former primary can catch up and take over again without a restart, and keeps its identity.
	returnAfter = time.Second

	// lookFor outlasts a failover. By default a semi-synchronous primary gives up on its replica after 10 s, and no write hangs then.
	//
	// Source: https://dev.mysql.com/doc/refman/8.4/en/replication-options-source.html#sysvar_rpl_semi_sync_source_timeout
	lookFor = time.Minute
)

var errUnwanted = errors.New("nobody waits for this read any more")

// pool runs statements and classifies their errors.
type pool struct {
	db      *sql.DB
	idle    safesql.Idle
	primary *safesql.Primary
	life    context.Context
	end     context.CancelFunc
	queue   *queue
	logins  *logins

	semiSync  semiSync
	connector bool // The user's connector makes the connections.

	// Each verb needs a right of its own, so a read that succeeds says nothing about a write.
	access storekit.Access
	rights map[string]*storekit.Access
}

// statement runs on conn, and reports what its result shows about the server.
type statement func(ctx context.Context, conn *sql.Conn) (safesql.Answer, error)

// newPool returns the pool of db. open returns another database on the same server.
func newPool(db *sql.DB, open func() (*sql.DB, error), logins *logins) *pool {
	db.SetConnMaxIdleTime(time.Minute) // Firewalls forget idle connections.
	db.SetMaxIdleConns(connections)
	p := &pool{db: db, logins: logins}
	p.queue = &queue{db: db, connect: p.connect}
	p.rights = map[string]*storekit.Access{"SELECT": {}, "INSERT": {}, "UPDATE": {}, "DELETE": {}}
	p.life, p.end = context.WithCancel(untraced.Background)
	p.primary = safesql.NewPrimary(p.life, safesql.Failover{
		Identity: identity, ReturnAfter: returnAfter, LookFor: lookFor, Open: open, Examine: p.semiSync.examine, DropIdle: p.dropIdle,
	})
	return p
}

func (p *pool) close() error {
	p.end()
	return p.db.Close()
}

// dropIdle follows a failure or a long silence, since the other connections lead to the same server.
func (p *pool) dropIdle() { p.idle.Drop(p.db, connections) }

// connect takes an idle connection, or dials.
func (p *pool) connect() (*sql.Conn, error) {
	conn, err := p.db.Conn(p.life)
	if err != nil && p.db.Stats().OpenConnections == 0 {
		p.logins.pause.startOver()
	}
	if p.connector && matches(untrusted, err) && !matches(noTLS, err) {
		return nil, connectorError{err}
	}
	return conn, err
}

// run returns when ctx ends, but a statement that has been sent goes on and keeps its connection. To
// cancel it would free a slot in the pool while the server still has the session.
func (p *pool) run(ctx context.Context, verb string, statement statement) error {
	// A backlog of new calls must not cost holders their locks. A write follows a read, which has already had to wait.
	urgent := verb != "SELECT" || cas.ByHolder(ctx)
	for tries := 1; ; tries++ {
		turn := p.queue.take(ctx, urgent || tries > 1)
		if turn.err != nil {
			return p.classify(verb, turn.err)
		}
		if cas.Unwanted(ctx) { // A slow or silent server gets no backlog of abandoned reads.
			turn.decline()
			return errUnwanted
		}
		mayRepeat := func(err error) bool { return errors.Is(err, driver.ErrBadConn) && tries < maxTries }
		err := storekit.Await(ctx, func() error {
			defer turn.end()
			err := p.sendOn(turn.conn, verb, statement)
			if !mayRepeat(err) {
				return p.classify(verb, err)
			}
			if tries == maxTries-1 {
				p.dropIdle()
			}
			return err
		})
		if errors.Is(err, storekit.ErrSilent) { // The caller adds that text itself.
			return ctx.Err()
		}
		if !mayRepeat(err) {
			return err
		}
	}
}

// sendOn runs a statement and gives its connection back. Silence counts from here, since the time of a slow
// login says nothing about the idle connections, which may have just been opened.
func (p *pool) sendOn(conn *sql.Conn, verb string, statement statement) error {
	writes := verb != "SELECT"
	ctx, cancel := p.limit(writes)
	defer cancel()
	silence := time.AfterFunc(time.Second, p.dropIdle)
	err := p.primary.Send(ctx, conn, safesql.Statement{
		Writes:      writes,
		IsAnonymous: writes,
		Run:         func() (safesql.Answer, error) { return statement(ctx, conn) },
		GiveUp:      cancel,
	})
	silence.Stop()
	// A session keeps the expired password and the database-wide rights that it had at its login.
	needsLogin := matches(refused, err) || matches(denied, err) || matches(noColumn, err)
	if needsLogin || errors.Is(err, safesql.ErrFormerPrimary) || ctx.Err() != nil {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // This closes it.
	}
	_ = conn.Close()
	return err
}

// limit returns the context of a statement, at whose end the driver closes the connection.
func (p *pool) limit(writes bool) (context.Context, context.CancelFunc) {
	if writes {
		return p.semiSync.limitWrite(p.life)
	}
	return context.WithTimeout(p.life, storekit.CallLimit)
}

// query is like queryPrimary, for rows that do not identify their server.
func (p *pool) query(ctx context.Context, query string, each func(*sql.Rows) error) error {
	return p.queryPrimary(ctx, query, func(rows *sql.Rows, _ *safesql.Answer) error { return each(rows) })
}

// queryPrimary has each note the server's [identity] in the answer. It never calls each after it has returned, although the
// statement may still be running.
func (p *pool) queryPrimary(ctx context.Context, query string, each func(*sql.Rows, *safesql.Answer) error) error {
	var scanning sync.Mutex
	defer func() { scanning.Lock(); defer scanning.Unlock() }()
	scan := func(rows *sql.Rows, answer *safesql.Answer) error {
		scanning.Lock()
		defer scanning.Unlock()
		if err := ctx.Err(); err != nil {
			return err
		}
		return each(rows, answer)
	}
	return p.run(ctx, "SELECT", func(ctx context.Context, conn *sql.Conn) (answer safesql.Answer, err error) {
		rows, err := conn.QueryContext(ctx, query)
		if matches(hungUp, err) { // The driver cannot know that this statement may be sent again.
			return answer, fmt.Errorf("%w (%w)", err, driver.ErrBadConn)
		}
		if err != nil {
			return answer, err
		}
		defer rows.Close()
		for err == nil && rows.Next() {
			err = scan(rows, &answer)
		}
		return answer, cmp.Or(err, rows.Err())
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
	err := p.run(ctx, verb, func(ctx context.Context, conn *sql.Conn) (safesql.Answer, error) {
		result, err := execWith(ctx, conn, statement, args)
		if err != nil {
			if matches(conflicted, err) {
				return safesql.Answer{}, nil
			}
			return safesql.Answer{}, err
		}
		n, err := result.RowsAffected()
		e.changed = n > 0
		e.id, _ = result.LastInsertId() // Without it a write counts as lost, and the next read corrects that.
		return safesql.Answer{Committed: e.changed}, err
	})
	if err != nil { // The statement may still be running.
		return effect{}, err
	}
	return e, nil
}
