package etcdstore_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
	"github.com/holdfast-go/holdfast/retry"
)

// reportedVersion replaces a real server's answer to Status.
type reportedVersion struct {
	version string
	err     error
	asked   int
}

func (v *reportedVersion) store(t *testing.T, nodes []*etcdtest.Node) *etcdstore.Store {
	replace := func(ctx context.Context, method string, in, out any, c *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		res, isStatus := out.(*etcdserverpb.StatusResponse)
		if !isStatus {
			return call(ctx, method, in, out, c, opts...)
		}
		v.asked++
		res.Version = v.version
		return v.err
	}
	return etcdstore.New(quietClient(t, nodes, "", grpc.WithChainUnaryInterceptor(replace)))
}

// Status lets v stand for the service of an embedded etcd.
func (v *reportedVersion) Status(context.Context, string) (*clientv3.StatusResponse, error) {
	return &clientv3.StatusResponse{Version: v.version}, nil
}

func TestAServerThatCanEndLeasesEarlyGrantsNothingUntilItIsUpgraded(t *testing.T) {
	t.Parallel()
	nodes := etcdtest.Start(t, 1, "--unsafe-no-fsync")
	for version, fix := range map[string]string{"3.3.27": "3.4.42", "3.4.30": "3.4.42", "3.5.0": "3.5.28", "3.5.12": "3.5.28"} {
		server := &reportedVersion{version: version}
		s := server.store(t, nodes)
		for range 10 { // That many free names would begin a streak, which leaves out the read.
			_, err := s.Acquire(t.Context(), request(version))
			require.ErrorIs(t, err, guard.ErrUnsupported, version)
			require.ErrorContains(t, err, "upgrade to "+fix)
		}
		_, err := s.Acquire(t.Context(), permit(t, 2))
		require.ErrorIs(t, err, guard.ErrUnsupported, version)
		require.ErrorIs(t, s.Check(t.Context()), guard.ErrUnsupported, version)
		holders, waiters, err := s.Inspect(t.Context(), version)
		require.NoError(t, err)
		assert.Empty(t, append(holders, waiters...))

		server.version = fix
		acquire(t, s, request(version))
	}
}

func TestAnEmbeddedServerThatCanEndLeasesEarlyIsRefused(t *testing.T) {
	t.Parallel()
	type unused = struct{ clientv3.Maintenance }
	c := embedded(t, etcdtest.Client(t, etcdtest.Start(t, 1, "--unsafe-no-fsync")...))
	c.Maintenance = struct {
		*reportedVersion
		unused
	}{reportedVersion: &reportedVersion{version: "3.5.12"}}
	_, err := etcdstore.New(c).Acquire(t.Context(), request("x"))
	require.ErrorIs(t, err, guard.ErrUnsupported)
}

func TestAFixedOrHiddenVersionIsAskedForOnce(t *testing.T) {
	t.Parallel()
	nodes := etcdtest.Start(t, 1, "--unsafe-no-fsync")
	for _, server := range []*reportedVersion{
		{version: "3.4.31"}, {version: "3.5.13"}, {version: "3.6.0-rc.1"}, {version: "4.0.0"}, {version: "unknown"},
		{err: rpctypes.ErrGRPCPermissionDenied}, {err: status.Error(codes.Unimplemented, "a proxy has no such route")},
	} {
		s := server.store(t, nodes)
		for range 3 {
			require.NoError(t, s.Release(t.Context(), acquire(t, s, request("x"))))
		}
		assert.Equal(t, 1, server.asked, server)
	}
}

func TestAnOutageDoesNotPassForAHiddenVersion(t *testing.T) {
	t.Parallel()
	server := &reportedVersion{version: "3.5.12", err: status.Error(codes.Unavailable, "connection reset")}
	s := server.store(t, etcdtest.Start(t, 1, "--unsafe-no-fsync"))
	_, err := s.Acquire(t.Context(), request("x"))
	require.ErrorIs(t, err, guard.ErrUnavailable)
	assert.False(t, retry.IsPermanent(err))

	server.err = nil
	_, err = s.Acquire(t.Context(), request("x"))
	require.ErrorIs(t, err, guard.ErrUnsupported)
}
