package pgstore_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/guardtest"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
)

func TestContract(t *testing.T) {
	direct := start(t)
	execute(t, open(t, direct), newStore(t, "pgx", direct, pgstore.InSchema("locks")).Schema())
	for _, tc := range []struct {
		name, driver, options string
		pooled                bool // behind PgBouncer
		more                  []pgstore.Option
	}{
		{"pgx", "pgx", "", false, nil},
		{"pgx that listens", "pgx", "", false, []pgstore.Option{pgstore.Listen(postgres.Listen(direct))}},
		{"pgx behind PgBouncer", "pgx", "&default_query_exec_mode=exec", true, nil},
		{"pgx in serializable transactions", "pgx", "&default_transaction_isolation=serializable", false, nil},
		{"pq", "postgres", "", false, nil},
		{"pq behind PgBouncer in a schema", "postgres", "&binary_parameters=yes", true, []pgstore.Option{pgstore.InSchema("locks")}},
		{"pq in serializable transactions", "postgres", "&default_transaction_isolation=serializable", false, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			dsn := direct
			if tc.pooled {
				dsn = bouncer(t, direct)
			}
			s := newStore(t, tc.driver, dsn+tc.options, tc.more...)
			guardtest.Run(t, guardtest.Config{New: func(*testing.T) guard.Store { return s }})
		})
	}
}

// The replicas alternate between the two drivers.
func TestVerbs(t *testing.T) {
	t.Parallel()
	dsn := start(t)
	stores := []guard.Store{newStore(t, "pgx", dsn), newStore(t, "postgres", dsn)}
	var joined atomic.Int32
	guardtest.Verbs(t, guardtest.Config{
		New:  func(*testing.T) guard.Store { return stores[0] },
		Join: func(*testing.T, guard.Store) guard.Store { return stores[joined.Add(1)%2] },
	})
}

func TestFleet(t *testing.T) {
	dsn := start(t)
	guardtest.Fleet(t, 80*time.Millisecond, func(t *testing.T) guard.Store { return newStore(t, "pgx", dsn) })
}
