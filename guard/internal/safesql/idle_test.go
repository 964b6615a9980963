package safesql_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
)

// lingering is a connector, and each of its connections, which take a second to close.
type lingering struct {
	driver.Conn

	open atomic.Int32
}

func (*lingering) Driver() driver.Driver { return nil }

func (l *lingering) Connect(context.Context) (driver.Conn, error) {
	l.open.Add(1)
	return l, nil
}

func (l *lingering) Close() error {
	time.Sleep(time.Second)
	l.open.Add(-1)
	return nil
}

func TestDropsThatOverlapLeakNoConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 4
		server := new(lingering)
		db := sql.OpenDB(struct{ driver.Connector }{server}) // This hides Close from the database.
		db.SetMaxIdleConns(limit)
		conns := make([]*sql.Conn, limit)
		for i := range conns {
			var err error
			conns[i], err = db.Conn(t.Context())
			require.NoError(t, err)
		}
		require.NoError(t, conns[0].Close())
		require.NoError(t, conns[1].Close())

		var idle safesql.Idle
		go idle.Drop(db, limit)
		synctest.Wait()
		idle.Drop(db, limit)
		require.NoError(t, conns[2].Close())
		require.NoError(t, conns[3].Close())
		time.Sleep(time.Minute)

		require.NoError(t, db.PingContext(t.Context()))
		assert.Equal(t, 1, db.Stats().Idle, "the limit is back")
		require.NoError(t, db.Close())
		assert.Zero(t, server.open.Load())
	})
}
