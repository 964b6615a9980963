package mysqlstore_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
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
	dropped      atomic.Int32 // Connections up to this number never answer.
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

// impatient is a connection whose driver gives up on a query after a timeout, as with readTimeout.
// The server goes on with the query until its lock wait of 4 s is over.
type impatient struct {
	connection
	timeout time.Duration
	waiting *atomic.Int32
}

func (impatient) Close() error { return nil }

func (c impatient) QueryContext(context.Context, string, []driver.NamedValue) (driver.Rows, error) {
	c.waiting.Add(1)
	time.AfterFunc(4*time.Second, func() { c.waiting.Add(-1) })
	time.Sleep(c.timeout)
	return nil, errors.New("invalid connection")
}

// Each connection that the driver dropped used to be replaced at once, while its session went on.
func TestABackupKeepsTo32SessionsWithAReadTimeout(t *testing.T) {
	for _, timeout := range []time.Duration{20 * time.Millisecond, 500 * time.Millisecond, 1500 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			var waiting atomic.Int32
			s := openConnector(t, connectFunc(func() (driver.Conn, error) { return impatient{timeout: timeout, waiting: &waiting}, nil }))
			ctx, cancel := context.WithTimeout(t.Context(), 12*time.Second)
			defer cancel()
			for range 50 {
				go func() {
					for ctx.Err() == nil {
						assert.Error(t, list(ctx, s))
					}
				}()
			}
			var most int32
			for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
				synctest.Wait()
				most = max(most, waiting.Load())
			}
			assert.EqualValues(t, 32, most, timeout)
			time.Sleep(4 * time.Second) // The last queries have to end inside the bubble.
		})
	}
}

func TestBrokenConnectionsDelayOthersOnlyIfTheyFillThePool(t *testing.T) {
	for broken, want := range map[int]time.Duration{31: 0, 32: 5 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			f := new(freeNames)
			s := f.open(t)
			f.fail("SELECT", errors.New("invalid connection"))
			began := time.Now()
			for range broken {
				requireOutage(t, list(t.Context(), s))
			}
			f.fail("", nil)
			require.NoError(t, acquire(t.Context(), s))
			assert.Equal(t, want, time.Since(began))
		})
	}
}
