package mysqlstore_test

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/mysqlstore"
)

// lock runs statements in a session that lasts until the end of the test.
func (d database) lock(t *testing.T, statements ...string) {
	t.Helper()
	session := connect(t, d.dsn)
	session.SetMaxOpenConns(1)
	for _, statement := range statements {
		_, err := session.Exec(statement)
		require.NoError(t, err)
	}
}

// waiting counts the sessions of the account of [database.user] that are in a statement.
func (d database) waiting(t *testing.T) (n int) {
	t.Helper()
	query := "SELECT COUNT(*) FROM information_schema.processlist WHERE user = ? AND info LIKE '%holdfast%'"
	require.NoError(t, d.admin.QueryRow(query, d.name).Scan(&n))
	return n
}

// requireServerEndsWrites checks that writes which meet a lock leave no statement on the server.
func requireServerEndsWrites(t *testing.T, d database, lock ...string) {
	t.Helper()
	_, dsn := d.user(t)
	d.create(t, "x")
	onConnector, err := mysqlstore.OpenConnector(connector(t, dsn))
	require.NoError(t, err)
	defer onConnector.Close()
	d.lock(t, lock...)
	var calls sync.WaitGroup
	for _, s := range []*mysqlstore.Store{open(t, dsn), onConnector} {
		calls.Go(func() {
			_, err := s.Acquire(t.Context(), request("x"))
			assert.ErrorContains(t, err, "a backup or a transaction has locked the table")
			assert.False(t, permanent(err), err)
		})
	}
	calls.Wait()
	// The server answers before it updates its list of sessions.
	assert.Eventually(t, func() bool { return d.waiting(t) == 0 }, 10*time.Second, 10*time.Millisecond)
}

func TestLocksOfOtherSessionsLeaveNoAbandonedStatements(t *testing.T) {
	t.Parallel()
	atOnce(t, map[string]func(*testing.T, database){
		"table": func(t *testing.T, d database) { requireServerEndsWrites(t, d, "LOCK TABLES holdfast READ LOCAL") },
		"row": func(t *testing.T, d database) {
			requireServerEndsWrites(t, d, "BEGIN", "SELECT * FROM holdfast FOR UPDATE")
		},
		"short deadlines": requireReadsKeepToTheLimit,
	})
}

func TestTheServerEndsAWriteThatWaitsForAGlobalReadLock(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) { requireServerEndsWrites(t, d, "FLUSH TABLES WITH READ LOCK") })
}

// requireReadsKeepToTheLimit locks the table as a restore does. That blocks reads too, and those have
// the caller's deadline.
func requireReadsKeepToTheLimit(t *testing.T, d database) {
	t.Helper()
	_, dsn := d.user(t)
	s, most := open(t, dsn), 0
	d.lock(t, "LOCK TABLES holdfast WRITE")
	for round := 0; round < 12 || most == 0 && round < 300; round++ {
		var calls sync.WaitGroup
		for i := range 8 {
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
				defer cancel()
				_, _, err := s.Inspect(ctx, fmt.Sprint(i))
				assert.Error(t, err)
			})
		}
		calls.Wait()
		most = max(most, d.waiting(t))
	}
	assert.Positive(t, most)
	assert.LessOrEqual(t, most, 32)
}

func TestOtherUsersOfAConnectorKeepTheirLockTimeouts(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		shared := connector(t, d.dsn)
		s, err := mysqlstore.OpenConnector(shared)
		require.NoError(t, err)
		acquire(t, s, "x")
		require.NoError(t, s.Close())
		d.admin = sql.OpenDB(shared)
		defer d.admin.Close()
		assert.Equal(t, d.row(t, "SELECT @@GLOBAL.lock_wait_timeout, @@GLOBAL.innodb_lock_wait_timeout"),
			d.row(t, "SELECT @@lock_wait_timeout, @@innodb_lock_wait_timeout"))
	})
}
