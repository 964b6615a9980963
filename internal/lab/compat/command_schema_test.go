package compat_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

const (
	applySchema   = "holdfast schema --apply"
	schemaCurrent = "The schema is up to date. Nothing was changed.\n"
	schemaUpdated = "Updated the schema of an earlier release.\n"
)

func created(tables ...string) string {
	return "Created the table " + strings.Join(tables, ".\nCreated the table ") + ".\n"
}

// lacksSchema requires that the first lock fails with the migration as its first advice.
func (o operator) lacksSchema() {
	o.Helper()
	out, code := o.try("holdfast run a -- true")
	require.Equal(o, 69, code, out)
	assert.Regexp(o, `the database is not set up: [^.]*missing[^.]*"holdfast schema --apply"`, out)
	assert.NotContains(o, out, "not supported")
}

func TestSchemaSaysWhatItHasChangedOnPostgres(t *testing.T) {
	o := newOperator(t)
	url := postgres.Start(t)
	o = o.with("HOLDFAST_STORE=" + url)
	o.lacksSchema()
	assert.Equal(t, created("holdfast", "holdfast_saved"), o.succeeds(applySchema+" --only locks"))
	assert.Equal(t, created("holdfast_fence"), o.succeeds(applySchema))
	assert.Equal(t, schemaCurrent, o.succeeds(applySchema))
	assert.Equal(t, created("user.holdfast", "user.holdfast_saved", "user.Marks"), o.succeeds(applySchema+" --schema user --fence-table Marks"))
	assert.Equal(t, schemaCurrent, o.succeeds(applySchema+" --schema user --fence-table Marks"))

	earlier, err := os.ReadFile("../stores/pgstore/testdata/schema-a32893e.sql")
	require.NoError(t, err)
	sqltest.Open(t, "pgx", url, "CREATE DATABASE old")
	old := strings.Replace(url, "/postgres?", "/old?", 1)
	sqltest.Open(t, "pgx", old, string(earlier))
	assert.Equal(t, created("holdfast_saved")+schemaUpdated, o.with("HOLDFAST_STORE="+old).succeeds(applySchema+" --only locks"))
}

func TestSchemaSaysWhatItHasChangedOnMySQL(t *testing.T) {
	for name, kind := range map[string]mysqlserver.Flavor{"MariaDB": mysqlserver.MariaDB, "MySQL": mysqlserver.MySQL} {
		t.Run(name, func(t *testing.T) {
			o := newOperator(t)
			server := mysqlserver.Use(t, kind, mysqlserver.NoSync)
			o = o.with("HOLDFAST_STORE=" + mysqlURL(server, mysqlserver.User))
			o.lacksSchema()
			assert.Equal(t, created("holdfast", "holdfast_fence"), o.succeeds(applySchema))
			assert.Equal(t, schemaCurrent, o.succeeds(applySchema))

			sqltest.Open(t, "mysql", server.DSN(), "ALTER TABLE holdfast DROP COLUMN inbox")
			assert.Equal(t, schemaUpdated, o.succeeds(applySchema))

			sqltest.Open(t, "mysql", server.DSN(), "DROP TABLE holdfast_fence",
				"CREATE USER maker IDENTIFIED BY '"+mysqlserver.Password+"'", "GRANT CREATE ON "+mysqlserver.Database+".* TO maker")
			maker := o.with("HOLDFAST_STORE=" + mysqlURL(server, "maker"))
			assert.Equal(t, "The migration has run. What it has changed could not be read.\n", maker.succeeds(applySchema+" --only fences"))
		})
	}
}
