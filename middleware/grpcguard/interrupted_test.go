package grpcguard_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

func TestAnInterruptedHandlerIsInternalUnlessItChoseAStatus(t *testing.T) {
	const method = "/bank.Accounts/Pay"
	locks, err := guard.New(memstore.New())
	require.NoError(t, err)
	closed, err := guard.New(memstore.New())
	require.NoError(t, err)
	require.NoError(t, closed.Close(t.Context()))
	rules, err := grpcguard.New(grpcguard.Metadata(method, locks, "user"))
	require.NoError(t, err)
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("user", "ann"))
	for want, own := range map[codes.Code]error{codes.Internal: errors.New("not paid"), codes.DataLoss: status.Error(codes.DataLoss, "not paid")} {
		_, err := rules.UnaryServer()(ctx, nil, &grpc.UnaryServerInfo{FullMethod: method}, func(ctx context.Context, _ any) (any, error) {
			_, err := guard.Acquire(ctx, closed.Name("ledger"))
			require.ErrorIs(t, err, guard.ErrClosed)
			return nil, own
		})
		assert.Equal(t, want, status.Code(err))
	}
}

func TestAStatusAfterALostInnerLockForbidsARetry(t *testing.T) {
	w := start(t, setup{client: []grpc.DialOption{grpc.WithDefaultServiceConfig(`{"methodConfig": [{"name": [{}], "retryPolicy":
		{"maxAttempts": 3, "initialBackoff": "0.01s", "maxBackoff": "0.01s", "backoffMultiplier": 1, "retryableStatusCodes": ["UNAVAILABLE"]}}]}`)}})
	w.store.release = func(ctx context.Context, l guard.Lease) error {
		if err := w.store.Store.Release(ctx, l); l.Name != "stock" {
			return err
		}
		return over(l)
	}
	var runs atomic.Int32
	w.unary = func(ctx context.Context, _ *testpb.SimpleRequest) error {
		err := guard.Do(ctx, w.locks.Name("stock"), func(context.Context) error { runs.Add(1); return nil })
		assert.ErrorIs(t, err, guard.ErrLost)
		return status.Error(codes.Unavailable, "the stock is not available")
	}
	_, err := w.call(t.Context(), t, unary)
	assert.Equal(t, codes.Unavailable, status.Code(err))
	assert.EqualValues(t, 1, runs.Load(), "runs of the work")
}
