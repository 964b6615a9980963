package etcdstore_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/retry"
)

func connect(t *testing.T, endpoint string, secure *tls.Config, opts ...grpc.DialOption) *clientv3.Client {
	t.Helper()
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, TLS: secure, DialOptions: opts})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// embedded returns a client without a connection, made as v3client.New makes that of an embedded etcd.
func embedded(t *testing.T, of *clientv3.Client) *clientv3.Client {
	t.Helper()
	c := clientv3.NewCtxClient(t.Context())
	c.KV, c.Lease, c.Watcher = of.KV, of.Lease, of.Watcher
	return c
}

func TestTheClientOfAnEmbeddedEtcdRenews(t *testing.T) {
	t.Parallel()
	c := etcdtest.Client(t, etcdtest.Start(t, 1)...)
	s := etcdstore.New(embedded(t, c))
	l, err := s.Renew(t.Context(), acquire(t, s, request(t.Name())))
	require.NoError(t, err)
	expireKey(t, c)
	_, err = s.Renew(t.Context(), l)
	require.ErrorIs(t, err, guard.ErrLost)
}

// startTLS starts a node that demands a client certificate. It returns a configuration that trusts the node.
func startTLS(t *testing.T) (address string, trusting *tls.Config) {
	t.Helper()
	donor := httptest.NewTLSServer(nil)
	donor.Close()
	key, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	require.NoError(t, err)
	write := func(kind string, der []byte) string {
		path := filepath.Join(t.TempDir(), "pem")
		require.NoError(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600))
		return path
	}
	cert := write("CERTIFICATE", donor.Certificate().Raw)
	node := etcdtest.Start(t, 1, "--listen-client-urls=https://127.0.0.1:0", "--enable-grpc-gateway=false",
		"--cert-file", cert, "--key-file", write("PRIVATE KEY", key), "--client-cert-auth", "--trusted-ca-file", cert)[0]
	roots := x509.NewCertPool()
	roots.AddCert(donor.Certificate())
	return node.TLSAddress(), &tls.Config{RootCAs: roots}
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestErrorsNameTheirCause(t *testing.T) {
	t.Parallel()
	secure, trusting := startTLS(t)
	plain := etcdtest.Start(t, 1, "--max-txn-ops=1")[0].URL
	closed := connect(t, plain, nil)
	_ = closed.Close()
	other, server := listen(t), grpc.NewServer()
	go func() { _ = server.Serve(other) }()
	t.Cleanup(server.Stop)
	// With TLS 1.3 a write may fail before the server's alert is read, and only a later connection has the cause.
	eager := grpc.WithConnectParams(grpc.ConnectParams{
		Backoff: backoff.Config{BaseDelay: 200 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second}, MinConnectTimeout: patience,
	})
	var all sync.WaitGroup
	defer all.Wait()
	for _, tc := range []struct {
		client    *clientv3.Client
		cause     string
		permanent bool
	}{
		{connect(t, "http://"+secure, nil), "the server expects TLS", true},
		{connect(t, secure, nil), "the server expects TLS", false},
		{connect(t, plain, trusting), "the client uses TLS and the server does not", true},
		{connect(t, secure, &tls.Config{RootCAs: x509.NewCertPool()}), "unknown authority", true},
		{connect(t, secure, trusting, eager), "certificate required", true},
		{connect(t, plain, nil), "too many operations", true},
		{connect(t, other.Addr().String(), nil), "not etcd", true},
		{closed, "the client is closed", true},
		{connect(t, plain+"-missing", nil), "no such file", false},
	} {
		all.Go(func() {
			s := etcdstore.New(tc.client)
			assert.EventuallyWithT(t, func(c *assert.CollectT) {
				_, err := s.Acquire(t.Context(), request("x"))
				require.ErrorIs(c, err, guard.ErrUnavailable)
				require.ErrorContains(c, err, tc.cause)
				assert.Equal(c, tc.permanent, retry.IsPermanent(err))
			}, patience/2, 10*time.Millisecond, tc.cause)
		})
	}
}

// A proxy without a backend closes connections just as etcd does when only one side uses TLS.
func TestClosedConnectionsAreAnOutageAndCauseNoStorm(t *testing.T) {
	t.Parallel()
	proxy := link.Start(t, link.NoServer)
	var all sync.WaitGroup
	for _, scheme := range []string{"http://", "https://"} {
		s := etcdstore.New(connect(t, scheme+proxy.Addr(), nil))
		for range 25 {
			all.Go(func() {
				_, err := s.Acquire(t.Context(), request("x"))
				assert.False(t, retry.IsPermanent(err), "%v", err)
				assert.ErrorContains(t, err, "no connection to etcd")
			})
		}
	}
	all.Wait()
	connections, _ := proxy.Connections()
	assert.Less(t, connections, 25)
}
