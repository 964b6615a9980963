package mysqlstore_test

import (
	"context"
	"database/sql/driver"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
)

// semiSyncPair is a connector to one of two servers with free names. A write on the first takes the time of commit.
type semiSyncPair struct {
	freeNames

	commit             time.Duration
	isPromoted         atomic.Bool  // New connections lead to the second server.
	readOnly           atomic.Int64 // This server has been demoted.
	isUnreachable      atomic.Bool  // New connections fail.
	waiting, confirmed atomic.Int64 // the status variables
	confirmsOthers     bool         // Commits of other clients are confirmed between any two looks.
	writing, toFirst   atomic.Int32 // the open connections that have a write, and all to the first server
}

func (p *semiSyncPair) connect() (driver.Conn, error) {
	if p.isUnreachable.Load() {
		return nil, io.ErrUnexpectedEOF
	}
	c := &semiSyncConn{semiSyncPair: p, serverID: 2}
	if !p.isPromoted.Load() {
		c.serverID = 1
		p.toFirst.Add(1)
	}
	return c, nil
}

type semiSyncConn struct {
	*semiSyncPair

	serverID int64
}

func (c *semiSyncConn) Close() error {
	if c.serverID == 1 {
		c.toFirst.Add(-1)
	}
	return nil
}

func (c *semiSyncConn) ExecContext(ctx context.Context, statement string, _ []driver.NamedValue) (driver.Result, error) {
	if c.serverID != 1 || strings.HasPrefix(statement, "SET") {
		return won{}, nil
	}
	c.writing.Add(1)
	defer c.writing.Add(-1)
	select {
	case <-time.After(c.commit):
		return won{}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *semiSyncConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	switch {
	case strings.HasPrefix(query, "SHOW"):
		if c.confirmsOthers {
			c.confirmed.Add(1)
		}
		return &someRows{{"Rpl_semi_sync_source_wait_sessions", c.waiting.Load()}, {"Rpl_semi_sync_source_yes_tx", c.confirmed.Load()}}, nil
	case !strings.Contains(query, "holdfast"):
		return &someRows{{c.serverID}}, nil
	}
	rows, err := c.freeNames.QueryContext(ctx, query, args)
	rows.(*oneRow).values[1] = c.serverID
	if c.readOnly.Load() == c.serverID {
		rows.(*oneRow).values[1] = nil
	}
	return rows, err
}

type someRows [][]driver.Value

func (r *someRows) Columns() []string { return make([]string, len((*r)[0])) }
func (*someRows) Close() error        { return nil }

func (r *someRows) Next(dest []driver.Value) error {
	if len(*r) == 0 {
		return io.EOF
	}
	copy(dest, (*r)[0])
	*r = (*r)[1:]
	return nil
}

func onSemiSyncPair(t *testing.T, p *semiSyncPair, test func(*testing.T, *mysqlstore.Store)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) })
		p.confirmed.Store(7)
		test(t, openConnector(t, connectFunc(p.connect)))
	})
}

func TestAWriteKeepsItsConnectionForAsLongAsNoReplicaConfirmsAnything(t *testing.T) {
	for name, end := range map[string]func(*semiSyncPair){
		"the replica is back":        func(p *semiSyncPair) { p.waiting.Store(0) },
		"the server is unreachable":  func(p *semiSyncPair) { p.isUnreachable.Store(true) },
		"another server is promoted": func(p *semiSyncPair) { p.isPromoted.Store(true) },
	} {
		p := &semiSyncPair{commit: time.Hour}
		p.waiting.Store(1)
		onSemiSyncPair(t, p, func(t *testing.T, s *mysqlstore.Store) {
			began := time.Now()
			requireOutage(t, acquire(t.Context(), s))
			assert.Equal(t, 10*time.Second, time.Since(began))
			time.Sleep(10 * time.Minute)
			require.EqualValues(t, 1, p.writing.Load())
			end(p)
			time.Sleep(11 * time.Second)
			assert.Zero(t, p.writing.Load(), name)
		})
	}
}

func TestAWriteOnADeadConnectionToABusySemiSynchronousServerIsGivenUp(t *testing.T) {
	p := &semiSyncPair{commit: time.Hour, confirmsOthers: true}
	p.waiting.Store(3)
	onSemiSyncPair(t, p, func(t *testing.T, s *mysqlstore.Store) {
		requireOutage(t, acquire(t.Context(), s))
		time.Sleep(time.Millisecond)
		assert.Zero(t, p.writing.Load())
	})
}

// The first server has stopped waiting for its replica, so no write hangs at the time of the failover.
func TestAFailoverIsFoundAfterTheTimeoutOfSemiSynchronousReplication(t *testing.T) {
	p := &semiSyncPair{commit: 5 * time.Second}
	onSemiSyncPair(t, p, func(t *testing.T, s *mysqlstore.Store) {
		require.NoError(t, acquire(t.Context(), s))
		time.Sleep(30 * time.Second)
		require.Positive(t, p.toFirst.Load())
		p.isPromoted.Store(true)
		time.Sleep(4 * time.Second)
		assert.Zero(t, p.toFirst.Load())
	})
}

func TestAGrantOfAFormerPrimaryDoesNotCount(t *testing.T) {
	p := &semiSyncPair{commit: 900 * time.Millisecond}
	onSemiSyncPair(t, p, func(t *testing.T, s *mysqlstore.Store) {
		late := make(chan error, 1)
		go func() { late <- acquire(t.Context(), s) }()
		time.Sleep(100 * time.Millisecond)
		p.isPromoted.Store(true)
		_, err := s.Load(t.Context(), guard.Lease{Name: "y"})
		require.NoError(t, err, "on a new connection")
		err = <-late
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, "former primary")
		assert.Zero(t, p.toFirst.Load())
		require.NoError(t, acquire(t.Context(), s))
	})
}

func TestAPlannedSwitchBackIsFollowedAtOnce(t *testing.T) {
	p := &semiSyncPair{commit: time.Millisecond}
	onSemiSyncPair(t, p, func(t *testing.T, s *mysqlstore.Store) {
		require.NoError(t, acquire(t.Context(), s))
		for i, demoted := range []int64{1, 2} {
			p.readOnly.Store(demoted)
			p.isPromoted.Store(demoted == 1)
			require.ErrorContains(t, acquire(t.Context(), s), "read-only")
			require.NoError(t, acquire(t.Context(), s))
			assert.Equal(t, i+1, s.Failovers())
		}
	})
}
