package mysqlstore_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

func TestACreationCarriesItsGrantOnlyForAMinute(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		r := request("x")
		creation := sqltest.HeldBackCreation(t, d.after(0), r)
		deliver := func(dsn string) (rows int64) {
			result, err := connect(t, dsn).ExecContext(t.Context(), creation)
			require.NoError(t, err)
			rows, err = result.RowsAffected()
			require.NoError(t, err)
			return rows
		}
		assert.Zero(t, deliver(d.after(61*time.Second)))
		assert.Zero(t, deliver(d.after(0)+"&autocommit=0"), "the grant would not be committed")
		assert.EqualValues(t, 1, deliver(d.after(59*time.Second)))
		require.ErrorIs(t, refusal(t, open(t, d.after(59*time.Second))), guard.ErrHeld)
	})
}

// The unusual sessions report the rows that a statement has found, and not those that it has changed.
func TestOfTheProcessesThatCreateANameAtOnceOneGetsIt(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		stores := make([]*mysqlstore.Store, 6)
		for i := range stores {
			sessions := d.sessions()
			stores[i] = open(t, d.dsn+sessions[i%len(sessions)])
			acquire(t, stores[i], fmt.Sprint("first", i))
		}
		for name := range 30 {
			var holders atomic.Int32
			var all sync.WaitGroup
			for _, s := range stores {
				all.Go(func() {
					_, err := s.Acquire(t.Context(), request(fmt.Sprint(name)))
					if err == nil {
						holders.Add(1)
						return
					}
					assert.ErrorIs(t, err, guard.ErrHeld)
				})
			}
			all.Wait()
			require.EqualValues(t, 1, holders.Load())
		}
	})
}

// Its creations would go on granting names, and none of those locks could be renewed or released.
func TestAStoreThatHasLostTheRightToUpdateGrantsNoFurtherNewNames(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		user := d.name + "@'127.0.0.1'"
		d.exec(t, "CREATE USER "+user+" IDENTIFIED BY '"+mysqlserver.Password+"'")
		d.exec(t, "GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast TO "+user)
		s := open(t, strings.Replace(d.dsn, mysqlserver.User, d.name, 1))
		l := acquire(t, s, "first")
		d.exec(t, "REVOKE UPDATE ON holdfast FROM "+user)
		requireOutage(t, s.Release(t.Context(), l), "UPDATE command denied")
		requireOutage(t, refusal(t, s), "UPDATE command denied")
	})
}
