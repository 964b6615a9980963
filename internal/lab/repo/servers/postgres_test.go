// Package servers_test tests the parts of testenv that need more than make test installs.
package servers_test

import (
	"database/sql"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
)

func TestEachServerIsNewAndHasItsSettings(t *testing.T) {
	for range 2 {
		db, err := sql.Open("pgx", postgres.Start(t, "max_connections=33"))
		require.NoError(t, err)
		defer db.Close()
		var most string
		require.NoError(t, db.QueryRow("SHOW max_connections").Scan(&most))
		assert.Equal(t, "33", most)
		_, err = db.Exec("CREATE TABLE once (id int)")
		require.NoError(t, err)
	}
}
