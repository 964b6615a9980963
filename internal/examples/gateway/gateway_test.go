package gateway_test

import (
	"context"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/gateway"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// serveHealth serves gRPC's own health service, whose Check takes a lock.
func serveHealth(t *testing.T, locks *guard.Guard) (*grpc.Server, healthpb.HealthClient) {
	rules, err := grpcguard.New(grpcguard.Metadata(healthpb.Health_Check_FullMethodName, locks, "user"))
	require.NoError(t, err)
	backend, port := gateway.NewBackend(locks, rules), bufconn.Listen(4<<10)
	healthpb.RegisterHealthServer(backend, health.NewServer())
	go backend.Serve(port)
	conn, err := grpc.NewClient("passthrough:backend", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return port.DialContext(ctx) }))
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	return backend, healthpb.NewHealthClient(conn)
}

func TestAnAcceptedRequestReachesTheBackendAndAWatchEndsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, err := guard.New(memstore.New())
		require.NoError(t, err)
		backend, client := serveHealth(t, locks)
		watch, err := client.Watch(t.Context(), &healthpb.HealthCheckRequest{})
		require.NoError(t, err)
		_, err = watch.Recv()
		require.NoError(t, err)

		port, forwarded := bufconn.Listen(4<<10), make(chan error, 1)
		server := &http.Server{Handler: httpguard.Track(locks)(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			time.Sleep(5 * time.Second)
			_, err := client.Check(metadata.AppendToOutgoingContext(r.Context(), "user", "ann"), &healthpb.HealthCheckRequest{})
			forwarded <- err
		}))}
		go server.Serve(port)
		conn, err := port.Dial()
		require.NoError(t, err)
		defer conn.Close()
		_, err = conn.Write([]byte("GET / HTTP/1.1\r\nHost: shop\r\n\r\n"))
		require.NoError(t, err)
		synctest.Wait()

		drain, cancel := context.WithTimeout(t.Context(), 25*time.Second)
		defer cancel()
		began, stopped := time.Now(), make(chan error)
		go func() { stopped <- gateway.Shutdown(drain, locks, server, backend) }()
		_, err = watch.Recv()
		assert.Equal(t, codes.Unavailable, status.Code(err))
		assert.Zero(t, time.Since(began))
		assert.NoError(t, <-forwarded)
		assert.NoError(t, <-stopped)
	})
}
