//go:build unix

package compat_test

import (
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

var onMySQL = slices.Concat(everyStore, []scenario{{"semaphore", semaphore}, {"shared lock", sharedLock}})

func TestMySQLIsSharedWithReleases(t *testing.T) {
	eachRelease(t, func(t *testing.T, old version) {
		s := store{"mysql", mysqlserver.Use(t, mysqlserver.MariaDB, mysqlserver.NoSync).DSN()}
		newPair(t).startReplica(s, old).call(migrate)
		mix(t, s, old, onMySQL)
		t.Run("freezes and kills", func(t *testing.T) { countUnderFaults(t, s, old, current) })
	})
}

// The release works without the column inbox, and today's code does not. So an upgrade may have to migrate under its locks.
func TestMySQLMigrationPreservesWhatAReleaseHasInUse(t *testing.T) {
	eachRelease(t, func(t *testing.T, old version) {
		s := store{"mysql", mysqlserver.Use(t, mysqlserver.MariaDB, mysqlserver.NoSync).DSN()}
		p := startPair(t, s, old, current)
		p.a.call(migrate)
		sqltest.Open(t, "mysql", s.address, "ALTER TABLE holdfast DROP COLUMN inbox")
		migrateInUse(t, p, p.startReplica(s, old))
	})
}

// A creation that carries a grant relies on each release keeping a row for longer than the creation may be late.
// The parameter timestamp sets the clock of a session.
func TestALateCreationOnMySQLGrantsNoOldTokenBesideReleases(t *testing.T) {
	eachRelease(t, func(t *testing.T, old version) {
		dsn := mysqlserver.Use(t, mysqlserver.MariaDB, mysqlserver.NoSync).DSN()
		start := time.Date(2030, 1, 1, 0, 59, 59, 0, time.UTC) // A row from the end of an hour is swept soonest.
		after := func(elapsed time.Duration) string { return fmt.Sprint(dsn, "?timestamp=", start.Add(elapsed).Unix()) }
		p := newPair(t)
		lock := func(elapsed time.Duration, name string) int64 {
			e := p.startReplica(store{"mysql", after(elapsed)}, old).enter(protocol.Request{Op: protocol.Try, Name: []string{name}})
			p.leave(e)
			return e.Token
		}
		db := sqltest.Open(t, "mysql", dsn)
		awaitSweep := func(name string) {
			poll(t, "the row of "+name+" is swept", func() bool {
				return errors.Is(db.QueryRowContext(t.Context(), "SELECT 1 FROM holdfast WHERE name = ?", name).Scan(new(int)), sql.ErrNoRows)
			})
		}
		p.startReplica(store{"mysql", dsn}, old).call(migrate)
		late := guard.Request{Name: "x", Owner: rand.Text()[:22], TTL: 24 * time.Hour}
		creation := sqltest.HeldBackCreation(t, after(0), late)
		deliver := func(elapsed time.Duration) error {
			_, err := sqltest.Open(t, "mysql", after(elapsed)).ExecContext(t.Context(), creation)
			return err
		}
		between := lock(0, "x")

		lock(-24*time.Hour, "idle")
		lock(time.Minute, "y") // The first new name of a process starts a sweep.
		awaitSweep("idle")
		require.ErrorContains(t, deliver(time.Minute), "Duplicate entry")

		lock(3*time.Hour, "z")
		awaitSweep("x")
		require.NoError(t, deliver(3*time.Hour))
		l, err := sqltest.MySQLStore(t, after(3*time.Hour)).Acquire(t.Context(), late)
		require.NoError(t, err)
		assert.Greater(t, int64(l.Token), between)
	})
}
