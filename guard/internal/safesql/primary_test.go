package safesql_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
)

const (
	returnAfter = time.Minute
	readOnly    = ""
)

// proxy is a connector that leads each new connection to one of several servers. It also plays the store.
type proxy struct {
	t       *testing.T
	db      *sql.DB
	primary *safesql.Primary

	target                         atomic.Value // the identity of a server
	dials, open, queries, dropIdle atomic.Int32
}

func (*proxy) Driver() driver.Driver { return nil }

func (p *proxy) Connect(context.Context) (driver.Conn, error) {
	p.dials.Add(1)
	p.open.Add(1)
	return &routed{proxy: p, server: p.target.Load().(string)}, nil
}

// routed answers each query with the identity of its server.
type routed struct {
	driver.Conn

	proxy  *proxy
	server string
}

func (r *routed) Close() error {
	r.proxy.open.Add(-1)
	return nil
}

func (r *routed) QueryContext(context.Context, string, []driver.NamedValue) (driver.Rows, error) {
	r.proxy.queries.Add(1)
	time.Sleep(time.Millisecond)
	return &identityRow{server: r.server}, nil
}

type identityRow struct {
	server string
	isRead bool
}

func (*identityRow) Columns() []string { return []string{"identity"} }
func (*identityRow) Close() error      { return nil }

func (r *identityRow) Next(values []driver.Value) error {
	if r.isRead {
		return io.EOF
	}
	values[0], r.isRead = r.server, true
	return nil
}

func behindProxy(t *testing.T, lookFor time.Duration, test func(*testing.T, *proxy)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Second) }) // A look has ended by then.
		p := &proxy{t: t}
		open := func() (*sql.DB, error) { return safesql.OpenConnector(p, safesql.Login{}), nil }
		p.db, _ = open()
		t.Cleanup(func() { _ = p.db.Close() })
		p.primary = safesql.NewPrimary(t.Context(), safesql.Failover{
			Identity: "identity", ReturnAfter: returnAfter, LookFor: lookFor, Open: open, DropIdle: func() { p.dropIdle.Add(1) },
		})
		test(t, p)
	})
}

// connectTo leads new connections to a server from now on, and returns one.
func (p *proxy) connectTo(server string) *sql.Conn {
	p.target.Store(server)
	conn, err := p.db.Conn(p.t.Context())
	require.NoError(p.t, err)
	p.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// statement describes what a test sends.
type statement struct {
	takes        time.Duration
	writes       bool
	isAnonymous  bool // Its answer does not identify the server, like that of a write on MySQL.
	callerLeaves time.Duration
}

var (
	read         = statement{}
	write        = statement{writes: true}
	hangingWrite = statement{writes: true, takes: 30 * time.Second}
)

func (p *proxy) send(conn *sql.Conn, s statement) error {
	ctx, giveUp := context.WithCancel(p.t.Context())
	defer giveUp()
	callerCtx := ctx
	if s.callerLeaves > 0 {
		var cancel context.CancelFunc
		callerCtx, cancel = context.WithTimeout(ctx, s.callerLeaves)
		defer cancel()
	}
	run := func() (safesql.Answer, error) {
		answer := safesql.Answer{Committed: s.writes}
		err := conn.QueryRowContext(ctx, "statement").Scan(&answer.Server)
		if s.isAnonymous {
			answer.Server = ""
		}
		select {
		case <-time.After(s.takes + time.Microsecond):
			return answer, err
		case <-ctx.Done():
			return answer, ctx.Err()
		}
	}
	return p.primary.Send(callerCtx, conn, safesql.Statement{Run: run, Writes: s.writes, IsAnonymous: s.isAnonymous, GiveUp: giveUp})
}

// start returns once the statement is in flight.
func (p *proxy) start(conn *sql.Conn, s statement) <-chan error {
	done := make(chan error, 1)
	go func() { done <- p.send(conn, s) }()
	synctest.Wait()
	return done
}

// use returns a new connection on which that server has answered a read.
func (p *proxy) use(server string) *sql.Conn {
	conn := p.connectTo(server)
	require.NoError(p.t, p.send(conn, read))
	return conn
}

func TestAHealthyServerGetsNoFurtherStatementOrConnection(t *testing.T) {
	behindProxy(t, time.Minute, func(t *testing.T, p *proxy) {
		for _, conn := range []*sql.Conn{p.connectTo("first"), p.connectTo("first"), p.connectTo("first")} {
			require.NoError(t, p.send(conn, statement{writes: true, takes: 900 * time.Millisecond}))
			require.NoError(t, p.send(conn, statement{takes: 5 * time.Second}))
		}
		time.Sleep(time.Hour)
		assert.EqualValues(t, 6, p.queries.Load())
		assert.EqualValues(t, 3, p.dials.Load())
		assert.Zero(t, p.dropIdle.Load())
	})
}

func TestAnAnswerInFlightDoesNotCountOnceAnotherPrimaryHasAnswered(t *testing.T) {
	for _, s := range []statement{read, write, {writes: true, isAnonymous: true}} {
		behindProxy(t, 0, func(t *testing.T, p *proxy) {
			s.takes = 500 * time.Millisecond
			late := p.start(p.use("first"), s)
			tenure := p.primary.Tenure()
			p.use("second")
			assert.EqualValues(t, 1, p.dropIdle.Load())
			require.Error(t, tenure.Err())
			require.NoError(t, p.primary.Tenure().Err())
			assert.ErrorIs(t, <-late, safesql.ErrFormerPrimary, "%+v", s)
		})
	}
}

func TestAnOlderConnectionIsAskedWhereItLeadsBeforeItGetsAStatement(t *testing.T) {
	behindProxy(t, 0, func(t *testing.T, p *proxy) {
		toFirst, toSecond := p.use("first"), p.connectTo("second")
		p.use("second")
		time.Sleep(time.Hour)

		before := p.queries.Load()
		err := p.send(toFirst, hangingWrite)
		require.ErrorIs(t, err, safesql.ErrFormerPrimary)
		require.ErrorIs(t, err, driver.ErrBadConn, "the statement was not sent")
		assert.Equal(t, before+1, p.queries.Load())

		for range 2 {
			require.NoError(t, p.send(toSecond, statement{writes: true, isAnonymous: true}))
		}
		assert.Equal(t, before+1+3, p.queries.Load())
	})
}

// The process has started during the failover.
func TestAnOlderConnectionDoesNotLeadToTheNextPrimary(t *testing.T) {
	behindProxy(t, 0, func(t *testing.T, p *proxy) {
		toFirst, toSecond := p.connectTo("first"), p.use("second")
		require.ErrorIs(t, p.send(toFirst, read), safesql.ErrFormerPrimary)
		require.NoError(t, p.send(toSecond, read))
	})
}

func TestAReadOnlyServerIsNoNewPrimary(t *testing.T) {
	behindProxy(t, 0, func(t *testing.T, p *proxy) {
		conn := p.use("first")
		p.use(readOnly)
		require.NoError(t, p.send(conn, hangingWrite))
		assert.Zero(t, p.dropIdle.Load())
	})
}

func TestAFormerPrimaryStaysRefusedWhileItsSuccessorCommits(t *testing.T) {
	behindProxy(t, 0, func(t *testing.T, p *proxy) {
		p.use("first")
		toSecond := p.use("second")
		require.ErrorIs(t, p.send(p.connectTo("first"), read), safesql.ErrFormerPrimary)
		for range 10 {
			require.NoError(t, p.send(toSecond, write))
			time.Sleep(returnAfter - time.Second)
			require.ErrorIs(t, p.send(p.connectTo("first"), read), safesql.ErrFormerPrimary)
		}
		require.NoError(t, p.send(toSecond, read))
		time.Sleep(time.Second)
		p.use("first")
		require.ErrorIs(t, p.send(toSecond, read), safesql.ErrFormerPrimary)
	})
}

func TestAFormerPrimaryThatCommitsOnANewConnectionTakesOverAgain(t *testing.T) {
	behindProxy(t, 0, func(t *testing.T, p *proxy) {
		p.use("first")
		require.NoError(t, p.send(p.connectTo("second"), write))
		require.NoError(t, p.send(p.connectTo("first"), write))
		p.use("first")
	})
}

func TestEachFurtherPrimaryIsAcceptedAtOnce(t *testing.T) {
	behindProxy(t, 0, func(t *testing.T, p *proxy) {
		for _, server := range []string{"first", "second", "third"} {
			require.NoError(t, p.send(p.use(server), write))
		}
	})
}

func TestAnAnonymousWriteIdentifiesANewConnectionOnce(t *testing.T) {
	behindProxy(t, 0, func(t *testing.T, p *proxy) {
		anonymous := statement{writes: true, isAnonymous: true}
		toFirst := p.use("first")
		require.NoError(t, p.send(toFirst, anonymous))
		assert.EqualValues(t, 2, p.queries.Load(), "a read has identified this connection")

		toSecond := p.connectTo("second")
		require.NoError(t, p.send(toSecond, anonymous))
		require.NoError(t, p.send(toSecond, anonymous))
		assert.EqualValues(t, 2+3, p.queries.Load())
		require.ErrorIs(t, p.send(toFirst, read), safesql.ErrFormerPrimary)
	})
}
