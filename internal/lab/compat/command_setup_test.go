package compat_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

func TestCommandMigratesMySQL(t *testing.T) {
	server := mysqlserver.Use(t, mysqlserver.MariaDB, mysqlserver.NoSync)
	env := append(fullCommand(t), "HOLDFAST_STORE="+fmt.Sprintf("mysql://%s:%s@%s/%s", mysqlserver.User, mysqlserver.Password, server.Addr(), mysqlserver.Database))
	const advice = "holdfast check | grep -c 'schema --apply'"
	for _, apply := range []string{"holdfast schema --apply --only locks", "holdfast schema --apply & holdfast schema --apply && wait $!"} {
		sqltest.Open(t, "mysql", server.DSN(), mysqlstore.Schema(), "ALTER TABLE holdfast DROP COLUMN inbox")
		runCase(t, env, "holdfast schema --apply --only fences", nil, 0)
		runCase(t, env, advice, []string{"1"}, 1)
		runCase(t, env, apply, nil, 0)
		runCase(t, env, advice, []string{"0"}, 1)
	}
	runCase(t, env, "holdfast schema | grep -c 'ADD COLUMN inbox'", []string{"1"}, 0)
}

func TestCommandGuidesThePostgresSetup(t *testing.T) {
	url := startPostgres(t).address
	env := append(fullCommand(t), "HOLDFAST_STORE="+url)
	db := sqltest.Open(t, "pgx", url)
	runCase(t, env, "holdfast check | grep -c 'schema --apply'", []string{"1"}, 1)
	runCase(t, env, "{ holdfast ls || holdfast run a -- true; } 2>&1 | grep -c 'schema --apply'", []string{"2"}, 69)
	runCase(t, env, "holdfast schema --apply && holdfast schema --apply", nil, 0)

	t.Run("check does not advise a second table", func(t *testing.T) {
		runCase(t, env, "holdfast check --schema typo | grep -c 'schema --apply'", []string{"0"}, 1)
		runCase(t, env, "holdfast check --schema typo | grep -c 'same --schema'", []string{"1"}, 1)
	})
	t.Run("a second table needs --schema", func(t *testing.T) {
		// The role's own schema comes first in the default search_path, so a table there hides all held locks.
		_, err := db.ExecContext(t.Context(), "CREATE SCHEMA AUTHORIZATION CURRENT_USER")
		require.NoError(t, err)
		runCase(t, env, "holdfast run a -- sh -c 'holdfast schema --apply; holdfast ls --json a'", []string{`{"name":"a"}`}, 0)
		runCase(t, env, "holdfast schema --apply 2>&1 | grep -c 'holdfast exists in public.*--schema'", []string{"1"}, 69)
		runCase(t, env, "holdfast schema --apply --only fences 2>&1 | grep -c 'holdfast_fence exists in public'", []string{"1"}, 69)
		runCase(t, env, "holdfast schema --apply --schema public && holdfast schema --apply --schema tenant", nil, 0)
	})
	t.Run("check names the missing grant", func(t *testing.T) {
		_, err := db.ExecContext(t.Context(), "CREATE ROLE ungranted")
		require.NoError(t, err)
		runCase(t, env, "PGOPTIONS='-c role=ungranted' holdfast check | grep -c 'GRANT SELECT'", []string{"1"}, 1)
	})
}

func TestCommandNamesAnUnknownMaster(t *testing.T) {
	env := append(fullCommand(t), "HOLDFAST_STORE="+redistest.Sentinel(t, 1, 60_000).Sentinels[0].Addr()+"?master_name=typo")
	runCase(t, env, "{ holdfast ls || holdfast show a || holdfast check; } 2>&1 | grep -c 'knows this master_name'", []string{"3"}, 69)
}
