package grpcretry_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/retry"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/grpcretry"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

// server has one method, which locks the name "42".
type server struct {
	store *memstore.Store
	locks *guard.Guard
	runs  int
}

func newServer(t *testing.T) *server {
	s := &server{store: memstore.New()}
	var err error
	s.locks, err = guard.New(s.store, guard.NoWait())
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, s.locks.Close(context.Background())) })
	return s
}

// call sends one call through the client's interceptor, which gets only the status of the server's error.
func (s *server) call(t *testing.T, client grpc.UnaryClientInterceptor, handler func() error) error {
	const method = "/shop.v1.Orders/Pay"
	rules, err := grpcguard.New(grpcguard.Metadata(method, s.locks, "order"))
	require.NoError(t, err)
	run := func(context.Context, any) (any, error) {
		s.runs++
		return nil, handler()
	}
	send := func(ctx context.Context, _ string, _, _ any, _ *grpc.ClientConn, _ ...grpc.CallOption) error {
		ctx = metadata.NewIncomingContext(ctx, metadata.Pairs("order", "42"))
		_, err := rules.UnaryServer()(ctx, nil, &grpc.UnaryServerInfo{FullMethod: method}, run)
		return status.Convert(err).Err()
	}
	return client(t.Context(), method, nil, nil, nil, send)
}

func TestACallThatWasRefusedIsSentAgain(t *testing.T) {
	for name, obstruct := range map[string]func(*testing.T, *server) (end func()){
		"a held lock": func(t *testing.T, s *server) func() {
			held, err := guard.Acquire(t.Context(), s.locks.Name("42"))
			require.NoError(t, err)
			return func() { assert.NoError(t, held.Release()) }
		},
		"an outage": func(_ *testing.T, s *server) func() {
			s.store.SetOutage(true)
			return func() { s.store.SetOutage(false) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer(t)
				time.AfterFunc(1500*time.Millisecond, obstruct(t, s))
				require.NoError(t, s.call(t, grpcretry.Interceptor(), func() error { return nil }))
				assert.Equal(t, 1, s.runs)
			})
		})
	}
}

func TestOnlyAListOfCodesRepeatsAHandlerThatHasRun(t *testing.T) {
	byCodes := retry.UnaryClientInterceptor(retry.WithMax(3), retry.WithCodes(codes.Aborted, codes.Unavailable))
	for name, handler := range map[string]func(*server) error{
		"a stale token": func(*server) error { return &fence.StaleError{Name: "stock", Presented: 8, Seen: 9} },
		"the RetryInfo of another service": func(*server) error {
			quota, err := status.New(codes.Aborted, "try later").WithDetails(&errdetails.ErrorInfo{Domain: "bank"}, &errdetails.RetryInfo{})
			assert.NoError(t, err)
			return quota.Err()
		},
		"UNAVAILABLE after a lost lock": func(s *server) error {
			assert.NoError(t, s.store.Lose(s.locks.Name("42")))
			return status.Error(codes.Unavailable, "the bank is unreachable")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for runs, client := range map[int]grpc.UnaryClientInterceptor{1: grpcretry.Interceptor(), 3: byCodes} {
					s := newServer(t)
					require.Error(t, s.call(t, client, func() error { return handler(s) }))
					assert.Equal(t, runs, s.runs)
				}
			})
		})
	}
}
