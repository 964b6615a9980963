package pgstore_test

import (
	"context"
	"database/sql/driver"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// cluster is a [network] with several servers, which are numbered from 0.
type cluster struct {
	network

	target     atomic.Int32 // New connections lead to this server.
	superseded atomic.Int32 // The servers below this number answer reads, but no grant or renewal.
	open       [2]atomic.Int32
}

func (c *cluster) Connect(ctx context.Context) (driver.Conn, error) {
	server := c.target.Load()
	conn, err := c.network.Connect(ctx)
	if err != nil {
		return nil, err
	}
	c.open[server].Add(1)
	return &member{connection: conn.(*connection), cluster: c, server: server}, nil
}

// member is a connection to one server of a [cluster].
type member struct {
	*connection

	cluster *cluster
	server  int32
}

func (m *member) Close() error {
	m.cluster.open[m.server].Add(-1)
	return nil
}

func (m *member) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	waitsForStandby := strings.Contains(query, "holdfast_acquire") || strings.Contains(query, "holdfast_renew")
	if waitsForStandby && m.server < m.cluster.superseded.Load() {
		_ = m.cluster.wait(ctx, time.Hour)
		return nil, io.ErrUnexpectedEOF
	}
	rows, err := m.connection.QueryContext(ctx, query, args)
	if asksOnlyForIdentity := len(args) == 0; asksOnlyForIdentity {
		rows = &row{""}
	}
	return identified{rows, fmt.Sprint("server ", m.server)}, err
}

// identified replaces the last column of its rows.
type identified struct {
	driver.Rows

	server string
}

func (r identified) Next(values []driver.Value) error {
	err := r.Rows.Next(values)
	values[len(values)-1] = r.server
	return err
}

func onCluster(t *testing.T, c *cluster, test func(*testing.T, *pgstore.Store), opts ...pgstore.Option) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(3 * time.Hour) // Whatever hangs has ended by then.
		c.dial.Store(&quickDial)
		s, err := pgstore.OpenConnector(c, opts...)
		require.NoError(t, err)
		defer s.Close()
		test(t, s)
	})
}

func leader() guard.Request {
	return guard.Request{Name: "leader", Owner: strings.Repeat("o", 22), TTL: time.Minute}
}

// keepReading has three reads in flight ten times a second, until the function that it returns is called.
func keepReading(ctx context.Context, s *pgstore.Store) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() {
			for ctx.Err() == nil {
				_ = listAll(ctx, s)
				time.Sleep(90 * time.Millisecond)
			}
		})
	}
	return func() { cancel(); readers.Wait() }
}

func TestAHolderOutlastsAFailoverOfThirteenSecondsThatLeavesTheFormerPrimaryRunning(t *testing.T) {
	for name, meanwhile := range map[string]dial{"led to the former primary": quickDial, "refused": refusedDial, "hanging": hangingDial} {
		for _, process := range []struct{ busy, ignoresContext bool }{{}, {busy: true}, {ignoresContext: true}, {busy: true, ignoresContext: true}} {
			for gap := time.Second; gap <= 13*time.Second; gap += tier.Pick(6*time.Second, 500*time.Millisecond) {
				c := &cluster{ignoresContext: process.ignoresContext}
				onCluster(t, c, func(t *testing.T, s *pgstore.Store) {
					defer keepReading(t.Context(), s)()
					err := holdThrough(t, s, 8, process.busy, func() {
						c.superseded.Store(1)
						c.dial.Store(&meanwhile)
						time.AfterFunc(gap, func() {
							c.target.Store(1)
							c.dial.Store(&dial{takes: 400 * time.Millisecond})
						})
					})
					assert.NoError(t, err, "%s for %v, %+v", name, gap, process)
				})
			}
		}
	}
}

func TestTheIdleConnectionsToAFormerPrimaryAreClosed(t *testing.T) {
	c := new(cluster)
	onCluster(t, c, func(t *testing.T, s *pgstore.Store) {
		openAll(t, s, 4)
		c.superseded.Store(1)
		c.target.Store(1)
		began := time.Now()
		_, err := s.Acquire(t.Context(), leader())
		require.ErrorIs(t, err, guard.ErrUnavailable)
		assert.Less(t, time.Since(began), 1100*time.Millisecond)
		time.Sleep(time.Second)
		assert.Zero(t, c.open[0].Load())
	})
}

// A restart changes the identity too. One read has to open a connection, since the others are using the old ones.
func TestAnotherPrimaryKeepsTheConnectionOnWhichItHasAnswered(t *testing.T) {
	c := new(cluster)
	onCluster(t, c, func(t *testing.T, s *pgstore.Store) {
		openAll(t, s, 4)
		c.target.Store(1)
		c.dial.Store(&dial{takes: 500 * time.Millisecond})
		openAll(t, s, 5)
		assert.Zero(t, c.open[0].Load())
		began := time.Now()
		require.NoError(t, listAll(t.Context(), s))
		assert.Equal(t, 10*time.Millisecond, time.Since(began))
	})
}

func TestCommitsThatLibPqCannotGiveUpTakeNoRoomFromTheNewPrimary(t *testing.T) {
	c := &cluster{ignoresContext: true}
	onCluster(t, c, func(t *testing.T, s *pgstore.Store) {
		openAll(t, s, 8)
		c.superseded.Store(1)
		for range 5 {
			_, err := s.Acquire(t.Context(), leader())
			require.ErrorIs(t, err, guard.ErrUnavailable)
		}
		c.target.Store(1)
		_, _ = s.Acquire(t.Context(), leader())
		time.Sleep(5 * time.Second)
		openAll(t, s, 8)
		assert.EqualValues(t, 8, c.open[1].Load())
	})
}

func TestAHolderReadsNothingFromAFormerPrimaryToWhichNewConnectionsReturn(t *testing.T) {
	c := new(cluster)
	onCluster(t, c, func(t *testing.T, s *pgstore.Store) {
		require.NoError(t, listAll(t.Context(), s))
		c.superseded.Store(1)
		c.target.Store(1)
		_, _ = s.Acquire(t.Context(), leader())
		lease, err := s.Acquire(t.Context(), leader())
		require.NoError(t, err)

		time.Sleep(20 * time.Second)
		c.target.Store(0)
		loads := make(chan error, 2)
		for range cap(loads) {
			go func() {
				_, err := s.Load(t.Context(), lease)
				loads <- err
			}()
		}
		require.NoError(t, <-loads, "on the idle connection")
		err = <-loads
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, "former primary")
		assert.Zero(t, c.open[0].Load())
	})
}

func TestListenMovesToTheNewPrimary(t *testing.T) {
	c := new(cluster)
	var listensTo atomic.Int32
	listen := pgstore.Listen(func(ctx context.Context, _ func(string)) error {
		listensTo.Store(c.target.Load())
		<-ctx.Done()
		return ctx.Err()
	})
	onCluster(t, c, func(t *testing.T, s *pgstore.Store) {
		waiter := leader()
		waiter.Name, waiter.Queue = "queued", true
		_, err := s.Acquire(t.Context(), waiter)
		require.ErrorIs(t, err, guard.ErrHeld)
		synctest.Wait()
		c.target.Store(1)
		openAll(t, s, 8)
		time.Sleep(2 * time.Second)
		assert.EqualValues(t, 1, listensTo.Load())
	}, listen)
}
