package compat_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

// checkLine is one object of "holdfast check --json".
type checkLine struct{ Status, Topic, Text, Advice, Error string }

// plainOperator has the command without etcd, which is also built for a commit.
func plainOperator(t *testing.T) operator {
	return operator{t, []string{"PATH=" + filepath.Dir(current.commandBinary(t)) + ":" + os.Getenv("PATH")}}
}

// fenceLine returns what "holdfast check --strict" says about fences, which must not change its exit code.
func (o operator) fenceLine(flags string) (found checkLine) {
	o.Helper()
	for text := range strings.Lines(o.succeeds("holdfast check --strict --json " + flags)) {
		var line checkLine
		require.NoError(o, json.Unmarshal([]byte(text), &line))
		if line.Topic == "fence" {
			found = line
		}
	}
	return found
}

// isNoted requires a note with the text, and returns its advice.
func (o operator) isNoted(flags, text string) (advice string) {
	o.Helper()
	line := o.fenceLine(flags)
	assert.Equal(o, "note", line.Status)
	assert.Contains(o, line.Text, text)
	return line.Advice
}

const (
	cannotWrite = "the table holdfast_fence exists, but this user cannot write to it"
	fenceGrant  = "SELECT, INSERT and UPDATE on holdfast_fence"
)

func TestCheckNotesAFenceThatAPostgresUserCannotWrite(t *testing.T) {
	url := postgres.Start(t, "fsync=on") // Otherwise --strict has a warning.
	admin := plainOperator(t).with("HOLDFAST_STORE=" + url)
	app := admin.with("HOLDFAST_STORE=" + strings.Replace(url, "postgres@", "app@", 1))
	execute := func(statements ...string) { sqltest.Open(t, "pgx", url, statements...) }
	admin.succeeds("holdfast schema --apply --only locks")
	execute("CREATE ROLE app LOGIN", "GRANT ALL ON holdfast, holdfast_saved TO app")
	assert.Zero(t, app.fenceLine(""), "there is no such table")
	assert.Empty(t, app.isNoted("--fence-table marks", "finds no table marks"))

	admin.succeeds("holdfast schema --apply")
	for _, rights := range []string{"TRIGGER", "SELECT", "SELECT, INSERT", "SELECT, UPDATE", "INSERT, UPDATE"} {
		execute("REVOKE ALL ON holdfast_fence FROM app", "GRANT "+rights+" ON holdfast_fence TO app")
		assert.Contains(t, app.isNoted("", cannotWrite), fenceGrant, rights)
	}
	assert.Regexp(t, "(?s)\nnote +fence +"+cannotWrite+".*permission denied.*\nThe store is fit for locks", app.succeeds("holdfast check"))

	execute("GRANT SELECT, INSERT, UPDATE ON holdfast_fence TO app")
	assert.Equal(t, "ok", app.fenceLine("").Status)
	var marks int
	require.NoError(t, sqltest.Open(t, "pgx", url).QueryRowContext(t.Context(), "SELECT count(*) FROM holdfast_fence").Scan(&marks))
	assert.Zero(t, marks, "the check has left a row")

	execute("ALTER TABLE holdfast_fence ENABLE ROW LEVEL SECURITY")
	app.isNoted("", cannotWrite)

	execute("ALTER TABLE holdfast_fence DROP COLUMN owner")
	assert.Empty(t, app.isNoted("", "exists, but a write to it has failed"), "no grant would help")

	admin.succeeds("holdfast schema --apply --schema locks")
	execute("DROP TABLE holdfast, holdfast_saved CASCADE", "GRANT USAGE ON SCHEMA locks TO app", "GRANT ALL ON locks.holdfast, locks.holdfast_saved TO app")
	app.isNoted("--schema locks", "the table locks.holdfast_fence exists, but")
}

func TestCheckNotesAFenceThatAMySQLUserCannotWrite(t *testing.T) {
	server := mysqlserver.Use(t, mysqlserver.MariaDB)
	admin := plainOperator(t).with("HOLDFAST_STORE=" + mysqlURL(server, mysqlserver.User))
	app := admin.with("HOLDFAST_STORE=" + mysqlURL(server, "app"))
	execute := func(statements ...string) { sqltest.Open(t, "mysql", server.DSN(), statements...) }
	admin.succeeds("holdfast schema --apply --only locks")
	execute("CREATE USER app IDENTIFIED BY '"+mysqlserver.Password+"'", "GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast TO app",
		"GRANT SELECT ON "+mysqlserver.Database+".* TO app")
	assert.Zero(t, app.fenceLine(""), "there is no such table")

	admin.succeeds("holdfast schema --apply")
	assert.Contains(t, app.isNoted("", cannotWrite), fenceGrant)

	execute("REVOKE SELECT ON " + mysqlserver.Database + ".* FROM app")
	assert.Contains(t, app.isNoted("", "cannot write to holdfast_fence, and may not see whether that table exists"), fenceGrant)

	execute("GRANT SELECT, INSERT, UPDATE ON holdfast_fence TO app")
	assert.Equal(t, "ok", app.fenceLine("").Status)
}

func TestCheckRefusesAFenceTableThatItCannotTest(t *testing.T) {
	o := plainOperator(t)
	for flags, want := range map[string]string{
		"--store postgres://app@localhost:1/shop --fence-table 'a; DROP TABLE b'": "is no name for a table",
		"--store localhost:1 --fence-table marks":                                 "needs a store on PostgreSQL or MySQL",
	} {
		out, code := o.try("holdfast check " + flags)
		assert.Contains(t, out, want)
		assert.Equal(t, 64, code)
	}
}

func TestTheCommandTakesReservedWordsForSchemasAndTables(t *testing.T) {
	onPostgres := "--store " + postgres.Start(t, "fsync=on")
	onMySQL := "--store " + mysqlURL(mysqlserver.Use(t, mysqlserver.MariaDB), mysqlserver.User)
	o := plainOperator(t)
	for _, flags := range []string{onPostgres + " --schema user --fence-table Order", onMySQL + " --fence-table order"} {
		o.succeeds("holdfast schema --apply " + flags)
		assert.Equal(t, "ok", o.fenceLine(flags).Status, flags)
	}
}
