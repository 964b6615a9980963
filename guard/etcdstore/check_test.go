package etcdstore_test

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
)

func warnings(t *testing.T, c *clientv3.Client) map[string]string {
	t.Helper()
	found := etcdstore.New(c).Diagnose(t.Context())
	require.NoError(t, found.Err())
	byTopic := map[string]string{}
	for _, f := range found {
		if f.Advice != "" {
			byTopic[f.Topic] += f.Text + ": " + f.Advice
		}
	}
	return byTopic
}

func TestCheckRunsConcurrentlyAndNeedsOnlyTheDocumentedRights(t *testing.T) {
	t.Parallel()
	node, as := withUsers(t, "--bcrypt-cost=4")
	c := as("app")
	s := etcdstore.New(c)
	var all sync.WaitGroup
	for range 10 {
		all.Go(func() { assert.NoError(t, s.Check(t.Context())) })
	}
	all.Wait()
	found := warnings(t, c)
	assert.Len(t, found, 1)
	assert.Contains(t, found["replicas"], "voting members: 1")
	left, err := c.Get(t.Context(), "holdfast/", clientv3.WithPrefix())
	require.NoError(t, err)
	for _, kv := range left.Kvs {
		assert.NotContains(t, string(kv.GetKey()), "{", "a lock is left")
		assert.True(t, kv.GetLease() != 0 || string(kv.GetKey()) == "holdfast/epoch", "%s never expires", kv.GetKey())
	}
	assert.Equal(t, node.URL, s.Address())
	require.ErrorContains(t, etcdstore.New(as("other")).Check(t.Context()), "permission denied")
}

func TestDiagnoseWarnsOfWeakSettings(t *testing.T) {
	t.Parallel()
	node := etcdtest.Start(t, 1, "--election-timeout=1500")[0]
	// The real answers are altered to those of another version with a long history.
	aged := func(version string) *clientv3.Client {
		return connect(t, node.URL, nil, grpc.WithChainUnaryInterceptor(
			func(ctx context.Context, method string, in, out any, c *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
				err := call(ctx, method, in, out, c, opts...)
				switch res := out.(type) {
				case *etcdserverpb.StatusResponse:
					res.Version = version
				case *etcdserverpb.RangeResponse:
					res.Header = &etcdserverpb.ResponseHeader{Revision: 100_000}
				}
				return err
			}))
	}
	for version, fix := range map[string]string{"3.4.31": "3.4.42", "3.4.41": "3.4.42", "3.5.27": "3.5.28", "3.6.0-rc.1": "3.6.9", "3.6.8": "3.6.9"} {
		assert.Contains(t, warnings(t, aged(version))["version"], "upgrade to "+fix, version)
	}
	for _, version := range []string{"3.4.42", "3.5.28", "3.6.9", "3.7.0", "4.0.0"} {
		assert.Empty(t, warnings(t, aged(version))["version"], version)
	}
	c := aged("3.6.0")
	found := warnings(t, c)
	assert.Contains(t, found["clock"], "the shortest lease lasts 3s")
	assert.Contains(t, found["persistence"], "--auto-compaction-retention")

	_, err := c.Compact(t.Context(), 2)
	require.NoError(t, err)
	_ = c.Watcher.Close()
	found = warnings(t, embedded(t, c))
	assert.Empty(t, found["persistence"])
	assert.Contains(t, found["rights"], "watches")
	assert.Contains(t, found["version"], "could not be checked")
	assert.Empty(t, etcdstore.New(embedded(t, c)).Address())
}

func TestDiagnoseWarnsOfADeadEndpoint(t *testing.T) {
	t.Parallel()
	node := etcdtest.Start(t, 1)[0]
	c := etcdtest.Client(t, node)
	c.SetEndpoints(node.URL, node.URL+"-missing")
	assert.Equal(t, 1, strings.Count(warnings(t, c)["connection"], "does not answer"))
}
