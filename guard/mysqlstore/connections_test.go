package mysqlstore_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
)

// network is a driver that answers each query after 10 ms, without rows.
type network struct {
	limit        int32
	open, dialed atomic.Int32
	queries      atomic.Int32
	dropped      atomic.Int32 // Connections up to this number never answer.
	closed       atomic.Int32 // The server has closed the connections up to this number.
}

func (n *network) Open(string) (driver.Conn, error) {
	time.Sleep(time.Millisecond)
	if n.open.Add(1) > n.limit {
		n.open.Add(-1)
		return nil, errors.New("Error 1040: Too many connections")
	}
	return connection{network: n, number: n.dialed.Add(1)}, nil
}

type connection struct {
	driver.Conn
	network *network
	number  int32
}

func (c connection) Close() error { c.network.open.Add(-1); return nil }

func (c connection) QueryContext(ctx context.Context, _ string, _ []driver.NamedValue) (driver.Rows, error) {
	if c.number <= c.network.closed.Load() {
		return nil, driver.ErrBadConn
	}
	c.network.queries.Add(1)
	if time.Sleep(10 * time.Millisecond); c.number <= c.network.dropped.Load() {
		<-ctx.Done()
	}
	return noRows{}, ctx.Err()
}

func (connection) ExecContext(context.Context, string, []driver.NamedValue) (driver.Result, error) {
	return driver.RowsAffected(0), nil
}

type noRows struct{}

func (noRows) Columns() []string         { return nil }
func (noRows) Close() error              { return nil }
func (noRows) Next([]driver.Value) error { return io.EOF }

// client opens a store, and returns a function that sends that many queries at once.
func (n *network) client(t *testing.T) func(queries int) error {
	t.Helper()
	name := rand.Text()
	sql.Register(name, n)
	s, err := mysqlstore.Open(name, "")
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = s.Close()
		time.Sleep(time.Second) // A dial has to end before the bubble does.
	})
	return func(queries int) error {
		var all sync.WaitGroup
		errs := make([]error, queries)
		for i := range errs {
			all.Go(func() { errs[i] = s.List(t.Context(), func(guard.State) bool { return true }) })
		}
		all.Wait()
		return errors.Join(errs...)
	}
}

func TestSilentlyDroppedConnectionsDoNotBlockNewOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{limit: 100}
		send := n.client(t)
		require.NoError(t, send(50))
		require.EqualValues(t, 16, n.dialed.Load())
		n.dropped.Store(16)
		go func() { _ = send(16) }()
		time.Sleep(100 * time.Millisecond)
		began := time.Now()
		require.NoError(t, send(1))
		assert.Less(t, time.Since(began), time.Second)
	})
}

func TestAtTheServersLimitStatementsShareTheOpenConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{limit: 4}
		send := n.client(t)
		require.NoError(t, send(20))
		assert.EqualValues(t, 4, n.dialed.Load(), "a closed connection may go to another client")

		time.Sleep(2 * time.Second)
		n.open.Add(-100) // Other clients leave.
		require.NoError(t, send(20))
		assert.EqualValues(t, 16, n.dialed.Load())
		require.ErrorContains(t, new(network).client(t)(20), "Too many connections")
	})
}

func TestAnAbandonedStatementKeepsItsConnectionUntilItsLimitOrClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{limit: 100}
		n.dropped.Store(100)
		s := openConnector(t, connectFunc(func() (driver.Conn, error) { return n.Open("") }))
		abandon := func() {
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			defer cancel()
			began := time.Now()
			require.ErrorIs(t, list(ctx, s), context.DeadlineExceeded)
			assert.Equal(t, 50*time.Millisecond, time.Since(began))
			synctest.Wait()
			assert.EqualValues(t, 1, n.open.Load())
		}
		abandon()
		time.Sleep(10 * time.Second)
		assert.Zero(t, n.open.Load())
		abandon()
		require.NoError(t, s.Close())
		synctest.Wait()
		assert.Zero(t, n.open.Load())
	})
}

func TestAQueuedReadIsSentOnlyIfItsCallerStillWaits(t *testing.T) {
	const calls, atOnce = 100, 16
	for deadline, want := range map[time.Duration]int{5 * time.Millisecond: atOnce, time.Second: calls} {
		synctest.Test(t, func(t *testing.T) {
			n := &network{limit: 100}
			s := openConnector(t, connectFunc(func() (driver.Conn, error) { return n.Open("") }))
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			var all sync.WaitGroup
			for i := range calls {
				all.Go(func() { // Each call ends after its read, since the network has no rows.
					_, _ = s.Acquire(ctx, guard.Request{Name: strconv.Itoa(i), Owner: "owner", TTL: time.Minute})
				})
			}
			all.Wait()
			time.Sleep(time.Minute)
			assert.EqualValues(t, want, n.queries.Load(), "with a deadline of %v", deadline)
			listAtOnce(t, s, calls)
		})
	}
}
