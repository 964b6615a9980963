package lottery

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/kubestore"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/guard/zkstore"
	"github.com/holdfast-go/holdfast/internal/testenv/kubeserver"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
	"github.com/holdfast-go/holdfast/internal/testenv/zookeeper"
)

// This test is here because the lottery can start a server of every kind.
func TestTheManualSaysWhatEachStoreSupports(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/stores.md")
	require.NoError(t, err)
	_, table, found := strings.Cut(string(page), "| Feature ")
	require.True(t, found)
	common := regexp.MustCompile(`Every store has ([^.]*)`).FindSubmatch(page)
	require.NotNil(t, common)
	table, _, _ = strings.Cut(strings.ReplaceAll(table, "`", ""), "\n\n")
	rows := strings.Split(strings.TrimSpace(table), "\n") // The table may end the page.
	cells := func(row string) []string { return strings.Split(strings.Trim(row, "| "), " | ") }
	stores, columns := openEveryStore(t), cells(rows[0])
	require.ElementsMatch(t, slices.Collect(maps.Keys(stores)), columns)

	for i, column := range columns {
		t.Run(column, func(t *testing.T) {
			documented, actual := map[string]string{}, map[string]string{}
			for _, feature := range regexp.MustCompile("`(\\w+)`").FindAllSubmatch(common[1], -1) {
				documented[string(feature[1])] = "yes"
			}
			for _, row := range rows[2:] {
				documented[cells(row)[0]] = cells(row)[i+1]
			}
			for feature, err := range tryFeatures(t, stores[column]) {
				switch {
				case err == nil:
					actual[feature] = "yes"
				case errors.Is(err, guard.ErrUnsupported):
					actual[feature] = "no"
				default:
					actual[feature] = err.Error()
				}
			}
			actual["Keep"] = tryKeep(t, stores[column], documented["Keep"] == "yes")
			assert.Equal(t, documented, actual)
		})
	}
}

// withoutRestartGrace spares the test the minute in which new Redlock nodes refuse locks.
type withoutRestartGrace struct{ *redisstore.Store }

func (s withoutRestartGrace) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	r.Grace = false
	return s.Store.Acquire(ctx, r)
}

func openEveryStore(t *testing.T) map[string]guard.Store {
	openRedisStore := func() *redisstore.Store {
		store, err := redisstore.New(redistest.Start(t).Client(t))
		require.NoError(t, err)
		return store
	}
	var nodes []guard.Store
	for range 3 {
		nodes = append(nodes, withoutRestartGrace{openRedisStore()})
	}
	quorum, err := redlock.New(nodes, redlock.NodeLimit(10*time.Second))
	require.NoError(t, err)
	pg := sqltest.PostgresStore(t, startPostgres(t).url.String())
	mariaDB := mysqlserver.Use(t, mysqlserver.MariaDB).DSN()
	sqltest.Open(t, "mysql", mariaDB, mysqlstore.Schema())
	return map[string]guard.Store{
		"redisstore": openRedisStore(), "redlock": quorum, "pgstore": pg,
		"etcdstore": etcdstore.New(startEtcd(t).admin), "memstore": memstore.New(),
		"mysqlstore": sqltest.MySQLStore(t, mariaDB), "kubestore": kubernetesOnNewServer(t), "zkstore": zooKeeperOnNewServer(t),
	}
}

func kubernetesOnNewServer(t *testing.T) guard.Store {
	server := kubeserver.Use(t)
	store, err := kubestore.New(server.Admin, server.URL, "default")
	require.NoError(t, err)
	t.Cleanup(func() { _ = store.Close() })
	return store
}

func zooKeeperOnNewServer(t *testing.T) guard.Store {
	conn, err := connectZooKeeper(t, proc.Use(t, zookeeper.Spec()).Addr())
	require.NoError(t, err)
	root, err := conn.Create("/holdfast", nil, 0, anybody)
	require.NoError(t, err)
	store, err := zkstore.New(conn, root, anybody)
	require.NoError(t, err)
	t.Cleanup(func() { _ = store.Close() })
	return store
}

// tryFeatures uses each feature once, and returns the errors by the title of its row.
func tryFeatures(t *testing.T, store guard.Store) map[string]error {
	ctx := t.Context()
	locks, err := guard.New(store)
	require.NoError(t, err)
	defer locks.Close(ctx)
	work := func(context.Context) error { return nil }
	errorOf := func(_ any, err error) error { return err }

	results := tryStoreFeatures(t, store)
	results["Do"] = guard.Do(ctx, locks.Name("do"), work)
	results["All"] = guard.All(ctx, []guard.Name{locks.Name("a"), locks.Name("b")}, work)
	results["OncePer"] = errorOf(guard.OncePer(ctx, locks.Name("job"), time.Hour, work))
	results["job"] = job.RunNow(ctx, locks.Name("scheduled"), func(ctx context.Context, _ time.Time) error { return work(ctx) })
	_, _, results["Holder"] = guard.Holder(ctx, locks.Name("leader"))
	results["Lead"] = guard.Lead(ctx, locks.Name("leader"), work)
	results["Remember"] = errorOf(guard.Remember(ctx, locks.Name("result"), time.Hour, func(context.Context) (int, error) { return 1, nil }))
	results["AtMost"] = guard.Do(ctx, locks.With(guard.AtMost(2)).Name("permits"), work)
	results["Shared"] = guard.Do(ctx, locks.With(guard.Shared()).Name("readers"), work)
	saved := locks.Name("saved")
	results["Save"] = guard.Do(ctx, saved, func(ctx context.Context) error {
		if err := guard.Save(ctx, saved, time.Hour, 7); err != nil {
			return err
		}
		value, _, err := guard.Load[int](ctx, saved)
		assert.Equal(t, 7, value)
		return errors.Join(err, guard.Delete(ctx, saved))
	})
	return results
}

// tryStoreFeatures covers the features whose absence no verb reports.
func tryStoreFeatures(t *testing.T, store guard.Store) map[string]error {
	ctx := t.Context()
	lease, err := store.Acquire(ctx, guard.Request{Name: "direct", Owner: rand.Text()[:22], TTL: time.Minute})
	require.NoError(t, err)
	defer store.Release(ctx, lease)
	waiter := guard.Request{Name: lease.Name, Owner: rand.Text()[:22], TTL: time.Minute, Queue: true}
	_, err = store.Acquire(ctx, waiter)
	var held *guard.HeldError
	require.ErrorAs(t, err, &held)
	defer store.Release(ctx, guard.Lease{Request: waiter})

	results := map[string]error{"Order between processes": nil, "Inspector": guard.ErrUnsupported}
	if held.Wake == nil {
		results["Order between processes"] = guard.ErrUnsupported
	}
	if inspector, ok := guard.As[guard.Inspector](store); ok {
		_, queue, err := inspector.Inspect(ctx, lease.Name)
		if require.NoError(t, err); len(queue) == 0 { // A store may wake its waiters without ordering them.
			results["Order between processes"] = guard.ErrUnsupported
		}
		results["Inspector"] = inspector.Break(ctx, lease.Name, lease.Token)
	}
	return results
}

// tryKeep asks repeatedly, because Redis honours Keep only once its subscription is open.
func tryKeep(t *testing.T, store guard.Store, expected bool) string {
	patience := 200 * time.Millisecond
	if expected {
		patience = 30 * time.Second
	}
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		lease, err := store.Acquire(t.Context(), guard.Request{Name: rand.Text(), Owner: rand.Text()[:22], TTL: time.Minute, Keep: true})
		require.NoError(t, err)
		require.NoError(t, store.Release(t.Context(), lease))
		if lease.Wanted != nil {
			return "yes"
		}
	}
	return "ignored"
}
