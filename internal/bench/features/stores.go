package main

import (
	"context"
	"database/sql"
	"slices"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	"github.com/redis/go-redis/v9"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/bench/server"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

type storeName string

const (
	onRedis    storeName = "Redis"
	onPostgres storeName = "PostgreSQL"
	onEtcd     storeName = "etcd"
)

// storeKind is how one kind of store is run and reached.
type storeKind struct {
	name    storeName
	version func() (string, error)
	start   func() (*proc.Server, error)

	// connect sets r.url and r.store for r.addr.
	connect func(r *replica) error

	// reset leaves the server at addr ready for locks, and without any data.
	reset func(ctx context.Context, addr string) error
}

var storeKinds = []storeKind{
	{onRedis, redisVersion, startRedis, connectRedis, resetRedis},
	{onPostgres, server.PostgresVersion, server.StartPostgres, connectPostgres, resetPostgres},
	{onEtcd, server.EtcdVersion, server.StartEtcd, connectEtcd, resetEtcd},
}

// replica is what one process of a service has.
type replica struct {
	addr, url string // of the server, or of a link to it
	store     guard.Store
	locks     *guard.Guard
	command   *command
	closers   []func()
}

// atClose registers f, which runs before those that were registered earlier.
func (r *replica) atClose(f func()) { r.closers = append(r.closers, f) }

func (r *replica) close() {
	for _, f := range slices.Backward(r.closers) {
		f()
	}
}

// holdfast runs a verb of the command on the replica's server.
func (r *replica) holdfast(ctx context.Context, verb string, args ...string) (string, error) {
	return r.command.run(ctx, append([]string{verb, "--store", r.url}, args...)...)
}

var currentRedis = proc.Cached("redis-server", "redis-current")

func redisVersion() (string, error) {
	bin, err := currentRedis()
	if err != nil {
		return "", err
	}
	return server.Version(bin)
}

func startRedis() (*proc.Server, error) {
	bin, err := currentRedis()
	if err != nil {
		return nil, err
	}
	s, err := server.Start(bin)
	return s.Server, err
}

func connectRedis(r *replica) (err error) {
	client := redis.NewClient(&redis.Options{Addr: r.addr})
	r.atClose(func() { _ = client.Close() })
	r.url = "redis://" + r.addr
	r.store, err = redisstore.New(client)
	return err
}

func resetRedis(ctx context.Context, addr string) error {
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	return client.FlushAll(ctx).Err()
}

func postgresURL(addr string) string {
	return "postgres://postgres@" + addr + "/postgres?sslmode=disable"
}

func connectPostgres(r *replica) error {
	r.url = postgresURL(r.addr)
	store, err := pgstore.Open("pgx", r.url)
	if err != nil {
		return err
	}
	r.atClose(func() { _ = store.Close() })
	r.store = store
	return nil
}

func resetPostgres(ctx context.Context, addr string) error {
	db, err := sql.Open("pgx", postgresURL(addr))
	if err != nil {
		return err
	}
	defer db.Close()
	_, err = db.ExecContext(ctx, "DROP SCHEMA public CASCADE; CREATE SCHEMA public;"+pgstore.Schema())
	return err
}

func connectEtcd(r *replica) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{r.addr}})
	if err != nil {
		return err
	}
	r.atClose(func() { _ = client.Close() })
	r.url, r.store = "etcd://"+r.addr, etcdstore.New(client)
	return nil
}

// resetEtcd also compacts, since etcd would otherwise pass over the deleted keys in each scan.
func resetEtcd(ctx context.Context, addr string) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{addr}})
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err := client.Put(ctx, "reset", ""); err != nil { // A revision can be compacted only once.
		return err
	}
	deleted, err := client.Delete(ctx, "", clientv3.WithPrefix())
	if err != nil {
		return err
	}
	_, err = client.Compact(ctx, deleted.Header.GetRevision(), clientv3.WithCompactPhysical())
	return err
}
