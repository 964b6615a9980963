package grpcguard_test

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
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
