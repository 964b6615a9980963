// Package gateway sets up and stops a gRPC server to which an HTTP server of the same process forwards.
//
// Leave client-side health checking off on the gateway's own connection, since a client sends no calls once its Watch has ended.
package gateway

import (
	"context"
	"net/http"

	"google.golang.org/grpc"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

// NewBackend returns a server whose calls may finish in a deploy, and whose health watches end at once.
func NewBackend(locks *guard.Guard, rules *grpcguard.Rules) *grpc.Server {
	endWatches := grpcguard.EndOnShutdown(locks, healthpb.Health_Watch_FullMethodName)
	return grpc.NewServer(
		grpc.ChainUnaryInterceptor(grpcguard.TrackUnary(locks), rules.UnaryServer()),
		grpc.ChainStreamInterceptor(grpcguard.TrackStream(locks), endWatches, rules.StreamServer()),
	)
}

// Shutdown stops the Guard and both servers, and cancels their work when drain ends.
func Shutdown(drain context.Context, locks *guard.Guard, server *http.Server, backend *grpc.Server) error {
	return locks.ShutdownWith(drain, func(ctx context.Context) error {
		err := server.Shutdown(ctx) // The requests that it has accepted still need the backend.
		backend.GracefulStop()
		return err
	})
}
