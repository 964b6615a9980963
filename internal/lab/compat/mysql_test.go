//go:build unix

package compat_test

import (
	"slices"
	"testing"

	_ "github.com/go-sql-driver/mysql"

	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// firstMySQL is the release whose table has no inbox.
const firstMySQL version = "721cc7e"

// firstInbox is the release that added the inbox.
const firstInbox version = "3564f4d"

var onMySQL = slices.Concat(everyStore, []scenario{{"semaphore", semaphore}, {"shared lock", sharedLock}})

func TestMySQLIsSharedWithLaterReleases(t *testing.T) {
	eachReleaseSince(t, firstInbox, func(t *testing.T, old version) {
		s := store{"mysql", mysqlserver.Use(t, mysqlserver.MariaDB, mysqlserver.NoSync).DSN()}
		newPair(t).startReplica(s, old).call(migrate)
		mix(t, s, old, onMySQL)
		t.Run("freezes and kills", func(t *testing.T) { countUnderFaults(t, s, old, current) })
	})
}

func TestMySQLIsSharedWithItsFirstRelease(t *testing.T) {
	tier.ReleaseOnly(t, needsOldRelease)
	current.replicaBinary(t) // Parallel tests must not build them.
	firstMySQL.replicaBinary(t)
	for _, flavor := range []mysqlserver.Flavor{mysqlserver.MariaDB, mysqlserver.MySQL} {
		t.Run(string(flavor), func(t *testing.T) {
			t.Parallel()
			s := store{"mysql", mysqlserver.Use(t, flavor, mysqlserver.NoSync).DSN()}
			for _, step := range []struct {
				name    string
				schemas []version
			}{{"old schema", []version{firstMySQL}}, {"migrated schema", []version{firstMySQL, current, firstMySQL}}} {
				t.Run(step.name, func(t *testing.T) {
					for _, v := range step.schemas {
						newPair(t).startReplica(s, v).call(migrate)
					}
					mix(t, s, firstMySQL, onMySQL)
					t.Run("freezes and kills", func(t *testing.T) { countUnderFaults(t, s, firstMySQL, current) })
				})
			}
			t.Run("the migration preserves what is in use", func(t *testing.T) {
				sqltest.Open(t, "mysql", s.address, "DROP TABLE holdfast")
				p := startPair(t, s, firstMySQL, current)
				p.a.call(migrate)
				migrateInUse(t, p)
			})
		})
	}
}
