package mysqlstore_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

const oneWriter = "route all processes to the same server"

func TestDiagnoseWarnsOfGalera(t *testing.T) {
	t.Parallel()
	const provider = "/usr/lib/galera/libgalera_smm.so" // Debian's mariadb-server depends on it.
	if _, err := os.Stat(provider); err != nil {
		proc.Check(t, fmt.Errorf("%s: %w", provider, proc.ErrMissing))
	}
	port, err := proc.TakePort(false)
	require.NoError(t, err)
	t.Cleanup(func() { proc.GivePort(port) })
	address := proc.Loopback(port)
	server := mysqlserver.Use(t, mysqlserver.MariaDB, mysqlserver.NoSync, "--binlog-format=ROW", "--innodb-autoinc-lock-mode=2",
		"--wsrep-on=ON", "--wsrep-provider="+provider, "--wsrep-cluster-address=gcomm://", "--wsrep-node-address="+address,
		"--wsrep-provider-options=gcache.size=8M;gmcast.listen_addr=tcp://"+address)
	d := database{name: "galera"}.createOn(t, server)
	assert.Contains(t, advice(t, open(t, d.dsn))["replicas"], oneWriter)
}

func TestDiagnoseWarnsOfGroupReplicationOnlyWithSeveralPrimaries(t *testing.T) {
	t.Parallel()
	server := mysqlserver.Use(t, mysqlserver.MySQL, mysqlserver.NoSync, "--sync-binlog=0", "--gtid-mode=ON", "--enforce-gtid-consistency=ON",
		"--report-host=127.0.0.1")
	d := database{name: "replicated"}.createOn(t, server)
	d.exec(t, "INSTALL PLUGIN group_replication SONAME 'group_replication.so'")
	s := open(t, d.dsn)
	assert.Empty(t, advice(t, s)["replicas"], "a single primary is the default")

	// The communication stack MYSQL uses the server's own port, which is on loopback only.
	d.exec(t, `SET GLOBAL group_replication_group_name = UUID(), GLOBAL group_replication_bootstrap_group = ON,
		GLOBAL group_replication_single_primary_mode = OFF, GLOBAL group_replication_communication_stack = 'MYSQL',
		GLOBAL group_replication_local_address = '`+server.Addr()+`'`)
	d.exec(t, "START GROUP_REPLICATION USER = '"+mysqlserver.User+"', PASSWORD = '"+mysqlserver.Password+"'")
	require.Eventually(t, func() bool { return s.Check(t.Context()) == nil }, time.Minute, 50*time.Millisecond, "the member is online")
	assert.Contains(t, advice(t, s)["replicas"], oneWriter)
}
