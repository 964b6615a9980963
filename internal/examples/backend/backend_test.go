package backend_test

import (
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"

	"github.com/holdfast-go/holdfast/guard/casstore"
	"github.com/holdfast-go/holdfast/guard/guardtest"
	"github.com/holdfast-go/holdfast/internal/examples/backend"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

func TestBackend(t *testing.T) {
	db := sqltest.Open(t, "pgx", postgres.Start(t), backend.Schema)
	db.SetMaxOpenConns(8)
	db.SetMaxIdleConns(8)
	guardtest.Backend(t, guardtest.BackendConfig{
		New:  func(*testing.T) casstore.Backend { return backend.Table{DB: db} },
		Late: 2 * time.Second,
	})
}
