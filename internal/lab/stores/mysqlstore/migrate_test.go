package mysqlstore_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
)

func TestMigrationsRunRepeatedlyAndConcurrently(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		current := d.row(t, "SHOW CREATE TABLE holdfast")
		script := connect(t, d.dsn+unusual+"&multiStatements=true")
		for _, prepare := range []func(*testing.T){d.unmigrated, func(*testing.T) {}, func(t *testing.T) { d.exec(t, "DROP TABLE holdfast") }} {
			prepare(t)
			var all sync.WaitGroup
			for range 6 {
				all.Go(func() { assert.NoError(t, mysqlstore.Migrate(t.Context(), d.admin)) })
				all.Go(func() {
					_, err := script.ExecContext(t.Context(), mysqlstore.Migration())
					assert.NoError(t, err)
				})
			}
			all.Wait()
			assert.Equal(t, current, d.row(t, "SHOW CREATE TABLE holdfast"))
		}
		var tidy bool
		require.NoError(t, script.QueryRow("SELECT GET_LOCK('holdfast.migration', 30) AND RELEASE_ALL_LOCKS() = 1 AND @@lock_wait_timeout = @@global.lock_wait_timeout").Scan(&tidy))
		assert.True(t, tidy)
		require.ErrorIs(t, mysqlstore.Migrate(t.Context(), nil), guard.ErrInvalid)
	})
}

func TestARunningStoreAsksForTheMigrationAndThenUsesTheInbox(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		d.unmigrated(t)
		s := open(t, d.dsn)
		for _, err := range []error{refusal(t, s), s.Check(t.Context())} {
			require.ErrorIs(t, err, guard.ErrUnsupported)
			require.ErrorContains(t, err, `"holdfast schema --apply" or mysqlstore.Migrate`)
			require.NotContains(t, err.Error(), "drop")
		}

		require.NoError(t, mysqlstore.Migrate(t.Context(), d.admin))
		l := acquire(t, s, "x")
		assert.Empty(t, advice(t, s)["schema"])
		require.ErrorIs(t, refusal(t, open(t, d.dsn)), guard.ErrHeld)
		require.NoError(t, s.Release(t.Context(), l))
		assert.Greater(t, acquire(t, s, "x").Token, l.Token)
		assert.Contains(t, d.row(t, "SELECT inbox FROM holdfast WHERE name = 'x'")[0], `"seq"`)
	})
}

func TestAMigrationBehindABackupGivesUp(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		d.unmigrated(t)
		backup, err := connect(t, d.dsn).Begin()
		require.NoError(t, err)
		defer backup.Rollback()
		require.NoError(t, backup.QueryRow("SELECT COUNT(*) FROM holdfast").Scan(new(int)))
		require.ErrorContains(t, mysqlstore.Migrate(t.Context(), d.admin), "a backup or a transaction")

		require.NoError(t, backup.Rollback())
		require.NoError(t, mysqlstore.Migrate(t.Context(), d.admin))
		assert.Equal(t, []string{"1"}, d.row(t, "SELECT @@lock_wait_timeout = @@global.lock_wait_timeout"))
	})
}

func TestATableWithOtherColumns(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		d.exec(t, "ALTER TABLE holdfast ADD COLUMN created TIMESTAMP DEFAULT CURRENT_TIMESTAMP FIRST")
		s := open(t, d.dsn+unusual+"&columnsWithAlias=true")
		acquire(t, s, "x")
		assert.Equal(t, []string{"x"}, list(t, s))
		d.exec(t, "ALTER TABLE holdfast DROP COLUMN record")
		require.ErrorIs(t, refusal(t, open(t, d.dsn)), guard.ErrUnsupported)
	})
}

// An administrator could add the column to a replica, which would then fail to replay the primary's migration.
func TestAMigrationRefusesAReadOnlyServer(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		d.unmigrated(t)
		d.setGlobal(t, "read_only", 1, 0)
		require.ErrorContains(t, mysqlstore.Migrate(t.Context(), d.admin), "connect to the primary")
		script := connect(t, d.dsn+"?multiStatements=true")
		_, err := script.ExecContext(t.Context(), mysqlstore.Migration())
		require.ErrorContains(t, err, "connect_to_the_primary")
		assert.NotContains(t, d.row(t, "SHOW CREATE TABLE holdfast")[1], "inbox")
	})
}

func TestMigrateDoesNotHangBehindAGlobalReadLock(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) {
		backup, err := connect(t, d.dsn).Conn(t.Context())
		require.NoError(t, err)
		defer backup.Close()
		_, err = backup.ExecContext(t.Context(), "FLUSH TABLES WITH READ LOCK")
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		require.NoError(t, mysqlstore.Migrate(ctx, d.admin), "the table is current")
	})
}

func TestTheRightsOfTheManualSufficeForAMigration(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		user, dsn := d.name+"@'127.0.0.1'", strings.Replace(d.dsn, mysqlserver.User, d.name, 1)
		d.exec(t, "CREATE USER "+user+" IDENTIFIED BY '"+mysqlserver.Password+"'")
		d.exec(t, "GRANT CREATE, ALTER, SELECT ON "+d.name+".* TO "+user)
		for _, migrate := range []func() error{
			func() error { return mysqlstore.Migrate(t.Context(), connect(t, dsn)) },
			func() error {
				_, err := connect(t, dsn+"?multiStatements=true").Exec(mysqlstore.Migration())
				return err
			},
		} {
			d.unmigrated(t)
			require.NoError(t, migrate())
			require.NoError(t, migrate())
			assert.Contains(t, d.row(t, "SHOW CREATE TABLE holdfast")[1], "inbox")
		}
	})
}
