package servers_test

import (
	"database/sql"
	"path/filepath"
	"testing"

	_ "github.com/go-sql-driver/mysql" // the driver "mysql"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
)

// Servers that share a temporary folder delete each other's tables, and then fail to start.
func TestAServerHasItsOwnTemporaryFolder(t *testing.T) {
	db, err := sql.Open("mysql", mysqlserver.Use(t, mysqlserver.MariaDB).DSN())
	require.NoError(t, err)
	defer db.Close()
	var temporary, socket string
	require.NoError(t, db.QueryRow("SELECT @@tmpdir, @@socket").Scan(&temporary, &socket))
	require.Equal(t, filepath.Dir(socket), temporary)
}
