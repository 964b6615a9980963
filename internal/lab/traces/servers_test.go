// Package traces_test judges the traces of several replicas on real servers, with the OpenTelemetry SDK and
// the instrumentation that users put on their clients.
package traces_test

import (
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/XSAM/otelsql"
	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/extra/redisotel/v9"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/kubestore"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/testenv/etcd"
	"github.com/holdfast-go/holdfast/internal/testenv/kubeserver"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/otelx"
)

// server starts a server, and returns a function that connects one replica to it.
type server func(*testing.T, trace.TracerProvider) (connect func() guard.Store)

// tracedRedis returns a store on a client with the default instrumentation.
func tracedRedis(t *testing.T, tracers trace.TracerProvider, client redis.UniversalClient) guard.Store {
	t.Helper()
	require.NoError(t, redisotel.InstrumentTracing(client, redisotel.WithTracerProvider(tracers)))
	store, err := redisstore.New(client)
	require.NoError(t, err)
	return store
}

func redisServer(t *testing.T, tracers trace.TracerProvider) func() guard.Store {
	t.Helper()
	address := redistest.Start(t).Addr()
	return func() guard.Store {
		return tracedRedis(t, tracers, redistest.ClientAt(t, address, redistest.Unhurried))
	}
}

func clusterServers(t *testing.T, tracers trace.TracerProvider) func() guard.Store {
	t.Helper()
	cluster := redistest.Cluster(t)
	return func() guard.Store { return tracedRedis(t, tracers, cluster.Client(t)) }
}

func redlockServers(t *testing.T, tracers trace.TracerProvider) func() guard.Store {
	t.Helper()
	servers := redistest.NodesWithClock(t, 3, -2*time.Minute)
	for _, server := range servers {
		server.SetClock(0) // This ends the restart grace.
	}
	return func() guard.Store {
		var nodes []guard.Store
		for _, server := range servers {
			nodes = append(nodes, tracedRedis(t, tracers, redistest.ClientAt(t, server.Addr(), redistest.Unhurried)))
		}
		store, err := redlock.New(nodes)
		require.NoError(t, err)
		return store
	}
}

func postgresServer(t *testing.T, tracers trace.TracerProvider) func() guard.Store {
	t.Helper()
	dsn := postgres.Start(t)
	driver := prepareSQL(t, tracers, "pgx", dsn, pgstore.Schema())
	return func() guard.Store {
		store, err := pgstore.Open(driver, dsn)
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, store.Close()) })
		return store
	}
}

func mariaDBServer(t *testing.T, tracers trace.TracerProvider) func() guard.Store {
	t.Helper()
	dsn := mysqlserver.Use(t, mysqlserver.MariaDB).DSN()
	driver := prepareSQL(t, tracers, "mysql", dsn, mysqlstore.Schema())
	return func() guard.Store {
		store, err := mysqlstore.Open(driver, dsn)
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, store.Close()) })
		return store
	}
}

// prepareSQL applies a schema, and returns the name of the driver with otelsql around it.
func prepareSQL(t *testing.T, tracers trace.TracerProvider, driver, dsn, schema string) string {
	t.Helper()
	db, err := sql.Open(driver, dsn)
	require.NoError(t, err)
	defer db.Close()
	_, err = db.ExecContext(t.Context(), schema)
	require.NoError(t, err)
	traced, err := otelsql.Register(driver, otelsql.WithTracerProvider(tracers))
	require.NoError(t, err)
	return traced
}

func etcdServer(t *testing.T, tracers trace.TracerProvider) func() guard.Store {
	t.Helper()
	url := etcd.URL(proc.Use(t, etcd.Spec("--unsafe-no-fsync")).Port)
	return func() guard.Store {
		traced := grpc.WithStatsHandler(otelgrpc.NewClientHandler(otelgrpc.WithTracerProvider(tracers)))
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{url}, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{traced}})
		require.NoError(t, err)
		t.Cleanup(func() { _ = client.Close() })
		return etcdstore.New(client)
	}
}

func kubernetesServer(t *testing.T, tracers trace.TracerProvider) func() guard.Store {
	t.Helper()
	api := kubeserver.Use(t)
	return func() guard.Store {
		client := api.Client(api.Token)
		client.Transport = otelhttp.NewTransport(client.Transport, otelhttp.WithTracerProvider(tracers))
		store, err := kubestore.New(client, api.URL, "default")
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, store.Close()) })
		return store
	}
}

// fleet is three replicas that share nothing but a server and the collector of their spans.
type fleet struct {
	replicas []replica
	spans    *tracetest.SpanRecorder
	tracer   trace.Tracer
}

type replica struct {
	*guard.Guard
	label string
	store guard.Store
}

func newFleet(t *testing.T, start server, sampler sdktrace.Sampler) fleet {
	t.Helper()
	spans := tracetest.NewSpanRecorder()
	tracers := sdktrace.NewTracerProvider(sdktrace.WithSampler(sampler), sdktrace.WithSpanProcessor(spans))
	f, connect := fleet{spans: spans, tracer: tracers.Tracer("test")}, start(t, tracers)
	for _, label := range []string{"replica-a", "replica-b", "replica-c"} {
		store := connect()
		g, err := guard.New(store, guard.Label(label), guard.Observe(otelx.New(otelx.TracerProvider(tracers))))
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, g.Close(context.Background())) })
		f.replicas = append(f.replicas, replica{g, label, store})
	}
	return f
}
