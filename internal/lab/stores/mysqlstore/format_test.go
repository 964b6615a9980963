package mysqlstore_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
)

// Users have such tables and rows, so never change these constants.
const (
	table1 = `CREATE TABLE holdfast (name VARBINARY(512) NOT NULL PRIMARY KEY, version VARBINARY(32) NOT NULL, record LONGBLOB NOT NULL,
		reserved BIGINT NOT NULL DEFAULT 0, priority TINYINT NOT NULL DEFAULT 0, discard BIGINT NOT NULL, departed BLOB, KEY (discard)) ENGINE=InnoDB`
	table2 = `CREATE TABLE holdfast (name VARBINARY(512) NOT NULL PRIMARY KEY, version VARBINARY(32) NOT NULL, record LONGBLOB NOT NULL,
		reserved BIGINT NOT NULL DEFAULT 0, priority TINYINT NOT NULL DEFAULT 0, discard BIGINT NOT NULL, departed BLOB, inbox LONGBLOB,
		KEY (discard)) ENGINE=InnoDB`
	record1 = `{"format":1,"name":"é/1","highest":1893456000000000,"updated":"2030-01-01T00:00:00Z",
		"holders":[{"owner":"o","label":"web-1","until":"2030-01-01T00:01:00Z","token":1893456000000000,"since":"2030-01-01T00:00:00Z"}],
		"queue":[{"owner":"w/1","until":"2030-01-01T00:01:02Z"}],
		"saved":{"value":"NDI=","token":1893456000000000,"count":1,"until":"2030-01-01T01:00:00Z","version_until":"2030-01-01T01:30:00Z"}}`
	row1 = `INSERT holdfast VALUES (X'c3a92f31', 'ABCDEFGHIJKLMNOPQRSTUVWXYZ', ?, 1893456000200000, 1, 1893466800000000, 'w%2F1 ')`
)

func TestTheTableIsFrozen(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		current := d.row(t, "SHOW CREATE TABLE holdfast")
		d.exec(t, "DROP TABLE holdfast")
		d.exec(t, table2)
		assert.Equal(t, current, d.row(t, "SHOW CREATE TABLE holdfast"))
	})
}

func TestATableOfTheFirstFormatOpensWholeAfterTheMigration(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		d.unmigrated(t)
		d.exec(t, row1, record1)
		require.NoError(t, mysqlstore.Migrate(t.Context(), d.admin))
		s := open(t, d.after(0)+"&time_zone='-09:30'")
		l, err := s.Renew(t.Context(), guard.Lease{Name: "é/1", Owner: "o", TTL: 2 * time.Minute})
		require.NoError(t, err)
		assert.EqualValues(t, int64(1893456000000000), l.Token)
		saved, err := s.Load(t.Context(), l)
		require.NoError(t, err)
		assert.Equal(t, "42", saved.Value)

		row := d.row(t, "SELECT record, LENGTH(version), LEFT(version, 1), discard FROM holdfast")
		assert.JSONEq(t, strings.Replace(record1, "00:01:00", "00:02:00", 1), row[0])
		assert.Equal(t, []string{"26", "+", "1893466800000000"}, row[1:])
	})
}

// unmigrated replaces the table by that of release 721cc7e.
func (d database) unmigrated(t *testing.T) {
	t.Helper()
	d.exec(t, "DROP TABLE holdfast")
	d.exec(t, table1)
}
