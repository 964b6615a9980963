package grpcguard_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/peak"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

// peakService runs the work that a client has registered under the ResponseSize of its request.
type peakService struct {
	testpb.UnimplementedTestServiceServer
	lastID atomic.Int32
	works  sync.Map
}

func (s *peakService) UnaryCall(ctx context.Context, in *testpb.SimpleRequest) (*testpb.SimpleResponse, error) {
	work, _ := s.works.Load(in.GetResponseSize())
	return &testpb.SimpleResponse{}, work.(func(context.Context) error)(ctx)
}

// The work takes longer than the tenth of the deadline that the interceptor leaves for it. A response then needs
// 15 ms to reach its client, who has to get it in time.
func TestAnOverloadedMethodStaysUseful(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, err := guard.New(memstore.New())
		require.NoError(t, err)
		rules, err := grpcguard.New(grpcguard.Metadata(unary, locks, "order"))
		require.NoError(t, err)
		slowResponse := func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			defer time.Sleep(15 * time.Millisecond)
			return next(ctx, req)
		}
		service, listener := &peakService{}, bufconn.Listen(1<<20)
		server := grpc.NewServer(grpc.ChainUnaryInterceptor(slowResponse, rules.UnaryServer()))
		testpb.RegisterTestServiceServer(server, service)
		go server.Serve(listener)
		conn, err := grpc.NewClient("passthrough:///peak", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
		require.NoError(t, err)

		load := peak.Load{Times: 10, Replicas: 1, Lasts: 10 * time.Second, Timeout: 5 * peak.Work}
		result := load.PlayInBubble(t, func(ctx context.Context, _ *guard.Guard, work func(context.Context) error) error {
			id := service.lastID.Add(1)
			service.works.Store(id, work)
			ctx = metadata.AppendToOutgoingContext(ctx, "order", "7")
			_, err := testpb.NewTestServiceClient(conn).UnaryCall(ctx, &testpb.SimpleRequest{ResponseSize: id})
			return err
		})
		require.NoError(t, conn.Close())
		server.GracefulStop()
		require.NoError(t, locks.Close(t.Context()))

		answered := 0
		for _, o := range result.Outcomes {
			if o.Err == nil {
				answered++
			}
			if !o.Ran {
				require.Equal(t, codes.Aborted, status.Code(o.Err))
			}
		}
		capacity := float64(load.Lasts / peak.Work)
		assert.GreaterOrEqual(t, float64(answered)/capacity, 0.85)
	})
}
