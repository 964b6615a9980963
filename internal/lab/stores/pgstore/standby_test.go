package pgstore_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/pgstore"
)

func TestAGrantWaitsForTheStandbyDespiteLocalCommitsAndACancel(t *testing.T) {
	t.Parallel()
	dsn := start(t, "synchronous_commit=local")
	db := open(t, dsn)
	link, through := proxied(t, dsn)
	standby(t, through)
	awaitRow(t, db, "SELECT 1 FROM pg_stat_replication WHERE state = 'streaming'")
	assert.Contains(t, warnings(t, newStore(t, "pgx", dsn))["replicas"], "second holder")
	execute(t, db, "ALTER SYSTEM SET synchronous_standby_names = '*'")
	execute(t, db, "SELECT pg_reload_conf()")
	awaitRow(t, db, "SELECT 1 FROM pg_stat_replication WHERE sync_state = 'sync'")
	execute(t, db, "CHECKPOINT") // It is the checkpointer that makes the setting effective.
	s := newStore(t, "pgx", dsn)
	assert.Empty(t, warnings(t, s)["replicas"])

	for i, schema := range []string{pgstore.Schema(), releasedSchema} {
		execute(t, db, schema)
		link.Stall()
		done := make(chan error, 1)
		go func() {
			_, err := s.Acquire(t.Context(), request(fmt.Sprint(i)))
			done <- err
		}()
		const hanging = " FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query_start < now() - interval '250 ms'"
		awaitRow(t, db, "SELECT 1"+hanging)
		cancelled := number(t, db, "SELECT backend_xid::text::int"+hanging)
		execute(t, db, "SELECT pg_cancel_backend(pid)"+hanging)
		awaitRow(t, db, fmt.Sprint("SELECT 1", hanging, " AND backend_xid::text::int > ", cancelled))
		require.Empty(t, done, "the standby does not have the grant")
		link.Pass()
		require.NoError(t, <-done)
	}
}
