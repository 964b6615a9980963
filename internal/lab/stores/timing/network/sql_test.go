package network_test

import (
	"slices"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	_ "github.com/lib/pq"              // the driver "postgres"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

type postgresSetup struct {
	driver                    string
	twoHosts, listen, bouncer bool
}

func (p postgresSetup) start(t *testing.T) server {
	process := proc.Use(t, postgres.Spec(postgres.NoSync, "max_connections=900"))
	dsn, hosts := postgres.DSN(process), 1
	sqltest.Open(t, "pgx", dsn, pgstore.Schema())
	if p.bouncer {
		dsn = postgres.Bouncer(t, dsn, "") + "&default_query_exec_mode=exec"
	}
	if p.twoHosts { // Two links to one server stand for a primary and its synchronous standby.
		hosts = 2
	}
	_, address, _ := strings.Cut(dsn, "@")
	address, _, _ = strings.Cut(address, "/")

	return server{process: process, failOver: (*network).loseHostInUse, open: func(t *testing.T, n *network) guard.Store {
		url := strings.Replace(dsn, address, strings.Join(n.to(slices.Repeat([]string{address}, hosts)...), ","), 1)
		var opts []pgstore.Option
		if p.listen {
			opts = append(opts, pgstore.Listen(postgres.Listen(url)))
		}
		store, err := pgstore.Open(p.driver, url, opts...)
		require.NoError(t, err)
		t.Cleanup(func() { _ = store.Close() })
		return store
	}}
}

type mysqlSetup struct{ flavor mysqlserver.Flavor }

func (m mysqlSetup) start(t *testing.T) server {
	// With these options a commit survives the end of the process, and does not wait for the disk.
	s := mysqlserver.Use(t, m.flavor, "--innodb-flush-log-at-trx-commit=2", "--sync-binlog=0", "--max-connections=2000")
	sqltest.Open(t, "mysql", s.DSN(), mysqlstore.Schema())
	return server{process: s.Server, open: func(t *testing.T, n *network) guard.Store {
		return sqltest.MySQLStore(t, strings.Replace(s.DSN(), s.Addr(), n.to(s.Addr())[0], 1))
	}}
}
