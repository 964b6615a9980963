// Package stores opens the store that the flags or the environment name, for every verb.
package stores

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
)

// Opener builds a store without contacting its servers. There are several addresses only for a
// Redlock. Its errors must not quote an address, nor an error of a driver that may do so.
type Opener func(c Config, addresses []Address) (*Store, error)

type kind struct {
	name       string
	schemes    []string
	tlsSchemes []string // These turn TLS on. If there are none, the driver decides about TLS.
	port       string   // the default
	namespace  string   // the flag that keeps applications apart: prefix, schema, or none
	variables  string   // those of the server's own client for passwords and certificates, which we ignore
	open       Opener
}

const redisDriver, postgresDriver = "Redis", "PostgreSQL"

var drivers = []*kind{
	{redisDriver, []string{"redis", "valkey", "unix"}, []string{"rediss", "valkeys"}, "6379", "prefix", "REDISCLI_AUTH VALKEYCLI_AUTH", openRedis},
	{postgresDriver, []string{"postgres", "postgresql"}, nil, "", "schema", "PGREQUIRESSL PGSSLCRL PGSSLCRLDIR PGREQUIREPEER PGSSLMINPROTOCOLVERSION", openPostgres},
	{"MySQL", []string{"mysql", "mariadb"}, nil, "", "", "MYSQL_PWD", openMySQL},
	{"Kubernetes", []string{"kubernetes"}, nil, "443", "", "", openKubernetes},
	{"etcd", []string{"etcd"}, []string{"etcds"}, "2379", "prefix", "ETCDCTL_USER ETCDCTL_PASSWORD ETCDCTL_CACERT ETCDCTL_CERT", withoutEtcd},
}

func driverOf(scheme string) *kind {
	for _, d := range drivers {
		if slices.Contains(d.schemes, scheme) || slices.Contains(d.tlsSchemes, scheme) {
			return d
		}
	}
	return nil
}

// Provide supplies the driver of a scheme whose client is in another module. Call it before any verb.
func Provide(scheme string, open Opener) { driverOf(scheme).open = open }

// The advice is not "go install ...@latest", which refuses a module with a replace directive.
func withoutEtcd(Config, []Address) (*Store, error) {
	return nil, errors.New(`this build has no etcd client. To install the one that has, run in an empty directory:
  go mod init build
  go get -tool github.com/holdfast-go/holdfast/guard/etcdstore/cmd/holdfast@latest
  go install tool`)
}

// Store is an opened store.
type Store struct {
	Locks guard.Store
	Close func()

	// Exclusive is set if the store has no shared locks.
	Exclusive bool

	// SharesRoundTrips is set if hundreds of concurrent reads take about as many round trips as one.
	SharesRoundTrips bool

	// MaxTTL is the longest TTL that the address allows, or zero if it sets no limit.
	MaxTTL time.Duration

	// Exec runs an SQL script in the Dialect. Both are unset unless the store is a database.
	Dialect string
	Exec    func(ctx context.Context, script string) error

	// Database is unset unless the store is a database.
	Database *Database

	// Migrate creates or updates the table for locks. It is unset if a script does that.
	Migrate func(context.Context) error

	// Redis has a function for each logical Redis, which returns its client.
	Redis []func(context.Context) redis.UniversalClient
}

// Connect opens a connection to the server of a name. It leaves any error to the next request.
func (s *Store) Connect(name string) {
	ctx, cancel := context.WithTimeout(context.Background(), ConnectWithin)
	defer cancel()
	if inspector, ok := guard.As[guard.Inspector](s.Locks); ok {
		_, _, _ = inspector.Inspect(ctx, name)
	}
	if saver, ok := guard.As[guard.Saver](s.Locks); ok && len(s.Redis) == 1 { // The store reads INFO after such a request.
		_, _ = saver.Load(ctx, guard.Lease{Name: name})
	}
}
