package stores_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/command/stores"
)

type saver struct{ stores.Backend }

func (saver) ListSaved(_ context.Context, each func(string, guard.Saved) bool) error {
	each("all values", guard.Saved{})
	return nil
}

func (saver) ListJobs(_ context.Context, each func(string, guard.Saved) bool) error {
	each("only jobs", guard.Saved{})
	return nil
}

func TestDeferredLetsItsBackendSelectTheJobs(t *testing.T) {
	d := stores.Deferred{Connect: func() (stores.Backend, error) { return saver{}, nil }}
	var got string
	require.NoError(t, d.ListJobs(t.Context(), func(name string, _ guard.Saved) bool { got = name; return true }))
	assert.Equal(t, "only jobs", got)
}

type sharded struct{ saver }

func (sharded) Address() string     { return "primary:6379" }
func (sharded) Shard(string) string { return "shard:6379" }

func TestDeferredNamesTheServersOfItsStoreOnceItIsConnected(t *testing.T) {
	refusal := errors.New("connection refused")
	d := stores.Deferred{Servers: "seed:6379"}
	list := func() error { return d.ListSaved(t.Context(), func(string, guard.Saved) bool { return true }) }
	assert.Equal(t, "seed:6379", d.Address())

	d.Connect = func() (stores.Backend, error) { return nil, refusal }
	require.ErrorIs(t, list(), refusal)
	assert.Equal(t, "seed:6379", d.Address())
	assert.Empty(t, d.Shard("a"))

	d.Connect = func() (stores.Backend, error) { return sharded{}, nil }
	require.NoError(t, list())
	assert.Equal(t, "primary:6379", d.Address())
	assert.Equal(t, "shard:6379", d.Shard("a"))
}

type unnamed struct{ saver }

func (unnamed) Address() string { return "" }

func TestDeferredDoesNotBlameTheSentinelForItsPrimary(t *testing.T) {
	d := stores.Deferred{Servers: "sentinel:26379", Connect: func() (stores.Backend, error) { return unnamed{}, nil }}
	require.NoError(t, d.ListSaved(t.Context(), func(string, guard.Saved) bool { return true }))
	assert.Equal(t, "the primary behind sentinel:26379", d.Address())
}

// Errors used to name the first host, also when another had become the primary.
func TestAPostgresURLWithSeveralHostsNamesThemAll(t *testing.T) {
	for url, want := range map[string]string{
		"postgres://u@a:1,b:2/db":           "a:1,b:2",
		"postgres://u@[::1]:1/db":           "[::1]:1",
		"postgres://u@/db?host=/run&port=1": "/run:1",
	} {
		store, err := stores.Open(stores.Config{URLs: []string{url}})
		require.NoError(t, err)
		checker, _ := guard.As[guard.Checker](store.Locks)
		assert.Equal(t, want, checker.Address())
		store.Close()
	}
}
