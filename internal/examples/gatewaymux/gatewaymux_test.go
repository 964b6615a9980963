package gatewaymux_test

import (
	"context"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// service needs the token of its client.
type service struct {
	healthpb.UnimplementedHealthServer
}

func (service) Check(ctx context.Context, _ *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	_, err := grpcguard.Presented(ctx)
	return &healthpb.HealthCheckResponse{}, err
}

func serve(t *testing.T, locks *guard.Guard) (address string) {
	rules, err := grpcguard.New(grpcguard.Metadata(healthpb.Health_Check_FullMethodName, locks, "tenant"))
	require.NoError(t, err)
	server := grpc.NewServer(rules.ServerOptions()...)
	healthpb.RegisterHealthServer(server, service{})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

// gateway builds the program in testdata with the mux of the given file, and returns a function that runs it.
// It has to be another program, because grpcguard links the types of the details into this one.
func gateway(t *testing.T, mux, address string) (forward func() string) {
	binary := filepath.Join(t.TempDir(), "gateway")
	output, err := exec.CommandContext(t.Context(), "go", "build", "-o", binary, "testdata/gateway/main.go", "testdata/gateway/"+mux).CombinedOutput()
	require.NoError(t, err, string(output))
	header := http.Header{}
	httpguard.Present(header, fence.Grant{Name: "stock", Token: 7})
	return func() string {
		answer, err := exec.CommandContext(t.Context(), binary, address, header.Get("Fencing-Token")).Output()
		require.NoError(t, err)
		return string(answer)
	}
}

func TestASeparateGatewayNeedsTheRecipeForRefusalsAndTokens(t *testing.T) {
	store := memstore.New()
	locks, err := guard.New(store, guard.NoWait())
	require.NoError(t, err)
	address := serve(t, locks)
	recipe, plain := gateway(t, "recipe.go", address), gateway(t, "plain.go", address)

	assert.Equal(t, "200 ", recipe())
	assert.Regexp(t, "^500 .*failed to marshal", plain(), "the headers are dropped, and that refusal cannot be rendered")
	_, byDefault := runtime.DefaultHeaderMatcher("Fencing-Token")
	assert.False(t, byDefault)

	require.NoError(t, guard.Do(t.Context(), locks.Name("42"), func(context.Context) error {
		assert.Regexp(t, "^409 .*CONTENDED.*RetryInfo", recipe())
		return nil
	}))

	store.SetOutage(true)
	assert.Regexp(t, "^503 .*UNAVAILABLE.*RetryInfo", recipe())
}
