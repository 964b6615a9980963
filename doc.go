// Package holdfast is the root of a library that runs functions under distributed locks. It has no
// API of its own. Start with [github.com/holdfast-go/holdfast/guard] and the [manual].
//
// # Locks
//
//	guard                 locks, leaders, cool-downs, cached results and saved values
//	guard/job             scheduled jobs on one of several replicas
//	retry                 back-off policies and retries
//
// # Stores
//
//	guard/redisstore      one Redis or Valkey, also with Sentinel or Cluster
//	guard/redlock         a majority of independent Redis servers
//	guard/pgstore         PostgreSQL
//	guard/etcdstore       etcd, in a module of its own
//	guard/mysqlstore      MySQL or MariaDB
//	guard/kubestore       Kubernetes Leases, for leaders and jobs
//	guard/zkstore         ZooKeeper, in a module of its own
//	guard/casstore        any other server that can compare and swap
//	guard/memstore        memory, for tests and single processes
//	guard/guardtest       the test suite for authors of stores
//
// # Fencing
//
//	fence                 fencing tokens, and their check for data in memory
//	fence/sqlfence        the check for PostgreSQL, MySQL, MariaDB and SQLite
//	fence/redisfence      the check for data in Redis
//
// # Servers and operations
//
//	middleware/httpguard  a lock for each HTTP route
//	middleware/ginguard   the same for gin, in a module of its own
//	middleware/echoguard  the same for echo 5 and 4, in a module of its own
//	middleware/grpcguard  a lock for each gRPC method
//	middleware/lockpage   a web page that shows holders and waiters
//	otelx                 OpenTelemetry spans and metrics
//	cmd/holdfast          the command-line tool
//
// [manual]: https://github.com/holdfast-go/holdfast#documentation
package holdfast
