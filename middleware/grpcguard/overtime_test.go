package grpcguard_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

// gRPC passes the client's deadline on, so the option has to move that too.
func TestWithRunToCompletionAHandlerOutlastsItsClientUnderItsLock(t *testing.T) {
	const timeout, overtime = time.Hour, 24 * time.Hour
	for method := range descs {
		t.Run(method, func(t *testing.T) {
			calls := make(chan context.Context, 1) // It gets the context that the server has made for the call.
			w := start(t, setup{
				policies: []guard.Option{guard.RunToCompletion(overtime)},
				options: func(rules *grpcguard.Rules) []grpc.ServerOption {
					return append(sendingContextsTo(calls), rules.ServerOptions()...)
				},
			})
			client, leave := context.WithTimeout(t.Context(), timeout)
			defer leave()
			pay := func(ctx context.Context) error {
				call := <-calls
				leave()
				<-call.Done()
				ofCall, _ := call.Deadline()
				deadline, _ := ctx.Deadline()
				assert.Equal(t, overtime, deadline.Sub(ofCall))
				assert.NoError(t, guard.Cause(ctx))
				assert.False(t, w.store.free())
				return errPaid
			}
			w.unary = func(ctx context.Context, _ *testpb.SimpleRequest) error { return pay(ctx) }
			w.stream = func(s grpc.ServerStream) error { return pay(s.Context()) }
			w.open(client, t, method, new(metadata.MD))

			answer := w.next(t)
			require.ErrorIs(t, answer.err, errPaid)
			assert.True(t, answer.free)
		})
	}
}

// errPaid shows that the handler has run to its end. A success could not be sent to a client that has left.
var errPaid = errors.New("the handler has finished")

func sendingContextsTo(calls chan<- context.Context) []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			calls <- ctx
			return next(ctx, req)
		}),
		grpc.ChainStreamInterceptor(func(srv any, s grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			calls <- s.Context()
			return next(srv, s)
		}),
	}
}
