package pgstore_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"database/sql/driver"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
)

func TestFaultsOfTheDriver(t *testing.T) {
	t.Parallel()
	dsn := start(t)
	run := func(name string, test func(*testing.T, clienttest.Pair)) {
		t.Run(name, func(t *testing.T) {
			f := new(clienttest.Faults)
			listen := pgstore.Listen(func(ctx context.Context, _ func(string)) error {
				_ = f.At("Listen")
				<-ctx.Done()
				return nil
			})
			faulty := newStore(t, f.Driver(stdlib.GetDefaultDriver()), dsn, listen)
			test(t, clienttest.Pair{Faulty: faulty, Faults: f, Healthy: newStore(t, "pgx", dsn)})
		})
	}
	for _, step := range []string{clienttest.Send, clienttest.NextRow, clienttest.CloseRows} {
		run("a panic in "+step+" costs an error", func(t *testing.T, p clienttest.Pair) { p.PanicsCostAnError(t, step) })
	}
	for _, step := range []string{clienttest.Connect, clienttest.Send} {
		run("panics in "+step+" use up no connections", func(t *testing.T, p clienttest.Pair) { p.AcquirePanics(t, step, 9) })
	}
	run("a panic in Conn.Close costs an error", func(t *testing.T, p clienttest.Pair) {
		_, _, err := p.Faulty.Inspect(t.Context(), "x")
		require.NoError(t, err)
		p.Faults.PanicAt(clienttest.CloseConn)
		require.ErrorContains(t, p.Faulty.(*pgstore.Store).Close(), clienttest.PanicText)
	})
	run("a waiter outlives a panic of a poll", func(t *testing.T, p clienttest.Pair) { p.WaiterOutlivesPanic(t, clienttest.Send, false) })
	run("a waiter outlives a panic of Listen", func(t *testing.T, p clienttest.Pair) { p.WaiterOutlivesPanic(t, "Listen", true) })
	run("a grant before a panic is released", func(t *testing.T, p clienttest.Pair) { p.GrantBeforePanicIsReleased(t) })
	run("a grant before a change of the password is released", func(t *testing.T, p clienttest.Pair) {
		p.GrantBeforeRefusalIsReleased(t, &pgconn.PgError{Severity: "FATAL", Code: "28P01", Message: "password authentication failed"})
	})
	run("a repeated release accepts a successor", func(t *testing.T, p clienttest.Pair) { p.RepeatedReleaseAcceptsASuccessor(t) })
	run("a repeated release reports an overlap", func(t *testing.T, p clienttest.Pair) { p.RepeatedReleaseReportsAnOverlap(t, time.Second) })
	run("a grant with a lost answer is released", func(t *testing.T, p clienttest.Pair) { p.GrantWithLostAnswerIsReleased(t) })
	run("a grant whose caller has left was sent", func(t *testing.T, p clienttest.Pair) { p.GrantAfterCancelIsNotNeverSent(t) })
}

func TestARequestThatWasNeverSentLeavesNothingToRelease(t *testing.T) {
	t.Parallel()
	for _, driver := range []string{"pgx", "postgres"} {
		clienttest.NothingToRelease(t, newStore(t, driver, "postgres://app@"+clienttest.ClosedAddress(t)+"/shop?sslmode=disable"))
	}
}

// The driver is slow to connect, and does so although the caller has left.
func TestACallerThatLeavesBeforeThereIsAConnectionSendsNothing(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	left, calls := make(chan struct{}), make(chan any, 1)
	d := watched{onOpen: func() { cancel(); <-left }, onQuery: func(arg any) { calls <- arg }}
	_, err := newStore(t, d.register(), start(t)).Acquire(ctx, clienttest.Request())
	close(left)
	require.ErrorIs(t, err, context.Canceled)
	assert.True(t, clienttest.NeverSent(err), "%v", err)
	assert.Equal(t, "[]", <-calls, "the statement must have no call")
}

// watched is pgx, as a driver and as a connection. It does not ping a connection before it reuses it.
type watched struct {
	driver.Conn
	onOpen  func()
	onQuery func(firstArg any)
}

func (w watched) register() string {
	name := rand.Text()
	sql.Register(name, w)
	return name
}

func (w watched) Open(dsn string) (_ driver.Conn, err error) {
	w.onOpen()
	w.Conn, err = stdlib.GetDefaultDriver().Open(dsn)
	return w, err
}

func (w watched) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	w.onQuery(args[0].Value)
	return w.Conn.(driver.QueryerContext).QueryContext(ctx, query, args)
}
