package grpcguard_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

// These tests show the limits that "Retries of a gRPC client" in docs/http-grpc.md states.

// refuseArrival makes the store report a holder to the nth call that reaches the server.
func (w *world) refuseArrival(n int32) {
	w.store.acquire = func(ctx context.Context, r guard.Request) (guard.Lease, error) {
		if w.arrived.Load() == n {
			return guard.Lease{}, &guard.HeldError{Name: r.Name}
		}
		return w.store.Store.Acquire(ctx, r)
	}
}

// The client retries only while it has more than half of its four tokens, and the refusal itself costs one.
func TestAForbiddenRetryCostsTheClientATokenOfItsThrottling(t *testing.T) {
	throttled := grpc.WithDefaultServiceConfig(`{
		"retryThrottling": {"maxTokens": 4, "tokenRatio": 0.1},
		"methodConfig": [{"name": [{"service": "grpc.testing.TestService"}], "retryPolicy": {
			"maxAttempts": 2, "initialBackoff": "0.001s", "maxBackoff": "0.001s", "backoffMultiplier": 1,
			"retryableStatusCodes": ["ABORTED"]
		}}]
	}`)
	staleToken := func(ctx context.Context) error {
		return &fence.StaleError{Name: lockName, Presented: fence.From(ctx), Seen: fence.From(ctx) + 1}
	}
	ownError := func(context.Context) error { return status.Error(codes.Internal, "the handler's own") }
	for name, tc := range map[string]struct {
		fail         func(context.Context) error
		afterRefusal codes.Code
	}{
		"with the pushback": {fail: staleToken, afterRefusal: codes.Aborted},
		"without it":        {fail: ownError, afterRefusal: codes.OK},
	} {
		t.Run(name, func(t *testing.T) {
			w := start(t, setup{policies: []guard.Option{guard.NoWait()}, client: []grpc.DialOption{throttled}})
			w.refuseArrival(2)
			var runs atomic.Int32
			w.service.unary = func(ctx context.Context, _ *testpb.SimpleRequest) error {
				if runs.Add(1) == 1 {
					return tc.fail(ctx)
				}
				return nil
			}
			_, err := w.call(t.Context(), t, unary)
			require.Equal(t, codes.Internal, status.Code(err))

			_, err = w.call(t.Context(), t, unary)
			assert.Equal(t, tc.afterRefusal, status.Code(err))
		})
	}
}

func TestARefusalIsNotRetriedAfterAnOuterInterceptorHasSetAHeader(t *testing.T) {
	for name, tc := range map[string]struct {
		set  func(context.Context, metadata.MD) error
		want codes.Code
	}{
		"SetHeader":  {set: grpc.SetHeader, want: codes.Aborted},
		"SetTrailer": {set: grpc.SetTrailer, want: codes.OK},
	} {
		t.Run(name, func(t *testing.T) {
			addID := func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
				assert.NoError(t, tc.set(ctx, metadata.Pairs("request-id", "7")))
				return handler(ctx, req)
			}
			options := func(rules *grpcguard.Rules) []grpc.ServerOption {
				return append([]grpc.ServerOption{grpc.ChainUnaryInterceptor(addID)}, rules.ServerOptions()...)
			}
			w := start(t, setup{policies: []guard.Option{guard.NoWait()}, options: options, client: retrying()})
			w.refuseArrival(1)

			_, err := w.call(t.Context(), t, unary)
			assert.Equal(t, tc.want, status.Code(err))
		})
	}
}
