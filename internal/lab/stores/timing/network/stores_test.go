package network_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
)

// row is a store that is set up as its page in the manual says.
type row struct {
	name    string
	pkg     string // its package below guard
	heading string // its row in the manual's table
	start   func(*testing.T) server

	failsOver  bool // Its client knows several hosts.
	limitsDial bool // Its client has a time limit for the dial alone, and connects with [network.dial].

	// findsPrimary is set if its client has to ask other servers for a new primary. Other calls can delay that search by
	// chance, so its failover also has the [busyHolders].
	findsPrimary bool

	// cellsAtOnce is set if the server or its clients need much of the processor. Such a row also runs alone.
	cellsAtOnce int
}

var rows = []row{
	{name: "Redis", pkg: "redisstore", heading: "Redis", start: startRedis, limitsDial: true},
	{name: "Redis with TLS", pkg: "redisstore", heading: "Redis with TLS", start: startRedisWithTLS, limitsDial: true},
	{
		name: "Sentinel", pkg: "redisstore", heading: "Sentinel",
		start: sentinelSetup{}.start, failsOver: true, limitsDial: true, findsPrimary: true,
	},
	{
		name: "Sentinel with Replicas", pkg: "redisstore", heading: "Sentinel with `Replicas`",
		start: sentinelSetup{replicas: true}.start, failsOver: true, limitsDial: true, findsPrimary: true,
	},
	{name: "Cluster", pkg: "redisstore", heading: "Cluster", start: startCluster, failsOver: true, limitsDial: true, findsPrimary: true},
	{name: "Redlock", pkg: "redlock", heading: "Redlock", start: startRedlock, failsOver: true, limitsDial: true},
	{
		name: "Redlock with TLS", pkg: "redlock", heading: "Redlock with TLS",
		start: startRedlockWithTLS, failsOver: true, limitsDial: true, cellsAtOnce: 5,
	},
	{name: "pgx", pkg: "pgstore", heading: "PostgreSQL", start: postgresSetup{driver: "pgx"}.start},
	{name: "pgx with two hosts", pkg: "pgstore", heading: "PostgreSQL", start: postgresSetup{driver: "pgx", twoHosts: true}.start, failsOver: true},
	{name: "pgx with Listen", pkg: "pgstore", heading: "PostgreSQL", start: postgresSetup{driver: "pgx", listen: true}.start},
	{name: "pgx behind PgBouncer", pkg: "pgstore", heading: "PostgreSQL", start: postgresSetup{driver: "pgx", bouncer: true}.start},
	{name: "pq", pkg: "pgstore", heading: "PostgreSQL", start: postgresSetup{driver: "postgres"}.start},
	{name: "MariaDB", pkg: "mysqlstore", heading: "MySQL, MariaDB", start: mysqlSetup{mysqlserver.MariaDB}.start},
	{name: "MySQL", pkg: "mysqlstore", heading: "MySQL, MariaDB", start: mysqlSetup{mysqlserver.MySQL}.start},
	{name: "etcd", pkg: "etcdstore", heading: "etcd", start: etcdSetup{endpoints: 3}.start, failsOver: true},
	{name: "etcd with one endpoint", pkg: "etcdstore", heading: "etcd", start: etcdSetup{endpoints: 1}.start},
	{name: "ZooKeeper", pkg: "zkstore", heading: "ZooKeeper", start: startZooKeeper, failsOver: true, limitsDial: true},
	{name: "Kubernetes", pkg: "kubestore", heading: "Kubernetes", start: startKubernetes, cellsAtOnce: 4},
}

// limitsHeading returns its column in the manual's table of a holder's limits.
func (r row) limitsHeading() string {
	switch {
	case r.pkg == "redisstore", r.pkg == "redlock":
		return "Redis, all setups"
	case r.pkg == "pgstore" && r.failsOver:
		return "PostgreSQL with several hosts"
	}
	return r.heading
}

// silence returns the length of the trouble Silent. The client of etcd waits longer than others for a dial that hangs.
func (r row) silence() time.Duration {
	if r.pkg == "etcdstore" {
		return 11 * time.Second
	}
	return 13 * time.Second
}

// distantLogin returns the time of a login after an outage, as with TLS across a round trip of 70 ms. Behind Sentinel a
// client needs about seven of them in a row.
func (r row) distantLogin() time.Duration {
	if strings.HasPrefix(r.heading, "Sentinel") {
		return 100 * time.Millisecond
	}
	return 400 * time.Millisecond
}

// A new package counts as a store with a server until it is listed here.
func TestEveryStoreWithAServerHasARow(t *testing.T) {
	withoutServer := []string{"casstore", "guardtest", "internal", "job", "memstore"}
	entries, err := os.ReadDir(repository + "/guard")
	require.NoError(t, err)
	stores, tested := map[string]bool{}, map[string]bool{}
	for _, entry := range entries {
		if entry.IsDir() && !slices.Contains(withoutServer, entry.Name()) {
			stores[entry.Name()] = true
		}
	}
	for _, r := range rows {
		tested[r.pkg] = true
	}
	assert.Equal(t, stores, tested)
}

// server is a real server, or several that belong together. It keeps its data through a restart.
type server struct {
	// open returns a store that reaches the server only through the network.
	open func(*testing.T, *network) guard.Store

	// process is what a restart kills.
	process interface {
		Kill()
		Restart() error
	}

	// independent is set if the process is only the first host, and the others keep serving without it.
	independent bool

	// failOver silences the host in use for good.
	failOver func(*network)

	// affects reports whether a failover concerns this name. It is nil unless the server has shards.
	affects func(guard.Name) bool
}
