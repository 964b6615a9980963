package mysqlstore_test

import (
	"context"
	"database/sql/driver"
	"errors"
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

// gateway is a connector that adds the time of a login to a [network].
type gateway struct {
	network
	login           atomic.Int64
	closed          atomic.Int32 // Connections up to this number end when they are used.
	dialing, atOnce atomic.Int32 // atOnce is the most connections so far, including those that were being opened.
}

func (*gateway) Driver() driver.Driver { return nil }

func (g *gateway) Connect(ctx context.Context) (driver.Conn, error) {
	login := time.Duration(g.login.Load())
	time.Sleep(time.Microsecond) // A dial that was cancelled at this instant ends first.
	g.atOnce.Store(max(g.atOnce.Load(), g.dialing.Add(1)+g.open.Load()))
	select {
	case <-time.After(max(login, time.Microsecond)): // Timers that are due at once crash the race detector in a bubble.
		g.dialing.Add(-1)
	case <-ctx.Done():
		g.dialing.Add(-1)
		return nil, ctx.Err()
	}
	conn, err := g.Open("")
	if err != nil {
		return nil, err
	}
	return closable{conn.(connection), g}, nil
}

type closable struct {
	connection
	gateway *gateway
}

func (c closable) IsValid() bool { return c.number > c.gateway.closed.Load() }

func (c closable) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if !c.IsValid() {
		return nil, errors.New("invalid connection")
	}
	return c.connection.QueryContext(ctx, query, args)
}

func behindGateway(t *testing.T, test func(*testing.T, *gateway, *mysqlstore.Store)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) })
		g := &gateway{limit: 100}
		test(t, g, openConnector(t, g))
	})
}

func listAtOnce(t *testing.T, s *mysqlstore.Store, reads int) {
	var all sync.WaitGroup
	for range reads {
		all.Go(func() { assert.NoError(t, list(t.Context(), s)) })
	}
	all.Wait()
}

func listWithin(t *testing.T, s *mysqlstore.Store, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	return list(ctx, s)
}

// The store used to take a slow login for silence, and closed what it had just opened.
func TestASlowLoginCostsNoOtherConnection(t *testing.T) {
	behindGateway(t, func(t *testing.T, g *gateway, s *mysqlstore.Store) {
		g.login.Store(int64(1200 * time.Millisecond))
		go listAtOnce(t, s, 1)
		time.Sleep(500 * time.Millisecond)
		listAtOnce(t, s, 1)
		time.Sleep(time.Second) // Both statements have run on the first connection, and the second login ends now.
		assert.EqualValues(t, 2, g.open.Load())
	})
}

func TestReadsThatAreTooShortForTheLoginLeaveTheirConnections(t *testing.T) {
	behindGateway(t, func(t *testing.T, g *gateway, s *mysqlstore.Store) {
		g.login.Store(int64(1200 * time.Millisecond))
		for range 2 {
			require.ErrorIs(t, listWithin(t, s, 500*time.Millisecond), context.DeadlineExceeded)
		}
		time.Sleep(time.Second)
		require.NoError(t, listWithin(t, s, 500*time.Millisecond))
		assert.EqualValues(t, 2, g.dialed.Load())
		assert.EqualValues(t, 2, g.open.Load())
	})
}

func TestADialThatFailsCostsNoOtherConnection(t *testing.T) {
	behindGateway(t, func(t *testing.T, g *gateway, s *mysqlstore.Store) {
		g.login.Store(int64(time.Hour))
		require.Error(t, listWithin(t, s, time.Second))
		time.Sleep(10 * time.Second) // The last spare dial has begun.
		g.login.Store(0)
		listAtOnce(t, s, 4)
		time.Sleep(20 * time.Second) // The dial has timed out, and the spare that followed has been closed.
		assert.Zero(t, g.dialing.Load())
		assert.EqualValues(t, 4, g.open.Load())
	})
}

func TestAStatementThatTimesOutCostsNoNewConnection(t *testing.T) {
	behindGateway(t, func(t *testing.T, g *gateway, s *mysqlstore.Store) {
		listAtOnce(t, s, 1)
		g.dropped.Store(1)
		require.Error(t, listWithin(t, s, 2*time.Second))
		listAtOnce(t, s, 4)
		time.Sleep(10 * time.Second)
		assert.EqualValues(t, 4, g.open.Load())
	})
}

func TestAStatementIsNotSentIfItsCallerHasLeftDuringTheLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := new(freeNames)
		s := openConnector(t, connectFunc(func() (driver.Conn, error) { time.Sleep(time.Second); return server, nil }))
		require.ErrorIs(t, listWithin(t, s, 500*time.Millisecond), context.DeadlineExceeded)
		time.Sleep(time.Minute)
		assert.EqualValues(t, 1, server.statements.Load(), "only the setup")
	})
}

// database/sql dials for queued statements one at a time, so a single dial that hung used to block the pool.
func TestABusyStoreRecoversSoonAfterAFailoverInWhichDialsHang(t *testing.T) {
	for gap := 500 * time.Millisecond; gap < 40*time.Second; gap += time.Second {
		behindGateway(t, func(t *testing.T, g *gateway, s *mysqlstore.Store) {
			listAtOnce(t, s, 16)
			g.dropped.Store(16)
			g.login.Store(int64(time.Hour))
			for range gap / (50 * time.Millisecond) {
				go listWithin(t, s, 10*time.Second)
				time.Sleep(50 * time.Millisecond)
			}
			g.login.Store(0)
			time.Sleep(time.Second) // The dead connections are dropped by then.
			assert.NoError(t, listWithin(t, s, 4*time.Second), gap)
			assert.LessOrEqual(t, g.atOnce.Load(), int32(32), gap)
		})
	}
}

func TestAReadIsSentAgainIfItsConnectionWasClosed(t *testing.T) {
	behindGateway(t, func(t *testing.T, g *gateway, s *mysqlstore.Store) {
		listAtOnce(t, s, 16)
		g.closed.Store(16)
		require.NoError(t, list(t.Context(), s))

		g.closed.Store(1000)
		err := list(t.Context(), s)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, "invalid connection")
		assert.EqualValues(t, 16+1+2, g.dialed.Load(), "a read has three attempts")
	})
}

func TestAWriteIsNotSentAgainIfItsConnectionWasClosed(t *testing.T) {
	server := new(freeNames)
	server.fail("UPDATE", errors.New("invalid connection"))
	require.ErrorIs(t, acquire(t.Context(), server.open(t)), guard.ErrUnavailable)
	assert.EqualValues(t, 3, server.statements.Load(), "the setup, a read and a write")
}
