package grpcguard_test

import (
	"context"
	"errors"
	"fmt"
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
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

const lostMessage = "the lock was lost; the call ran and its outcome is unknown"

// chosenError is a status of the handler that keeps its cause.
type chosenError struct{ cause error }

func (e chosenError) Error() string            { return e.cause.Error() }
func (e chosenError) Unwrap() error            { return e.cause }
func (chosenError) GRPCStatus() *status.Status { return status.New(codes.DataLoss, "not sent") }

// gRPC sends the whole text of a wrapped status, which used to have the name and the token of the lock.
func TestNoFormOfAStreamsErrorNamesItsLock(t *testing.T) {
	asLost := want{code: codes.Internal, reason: "LOST", message: lostMessage}
	for name, tc := range map[string]struct {
		wrap func(ctx context.Context, err error) error
		want want
	}{
		"unchanged": {func(_ context.Context, err error) error { return err }, asLost},
		"wrapped":   {func(_ context.Context, err error) error { return fmt.Errorf("send: %w", err) }, asLost},
		"as text":   {func(_ context.Context, err error) error { return errors.New(err.Error()) }, asLost},
		"joined with the cause": {
			func(ctx context.Context, err error) error { return errors.Join(err, context.Cause(ctx)) }, asLost,
		},
		"as the text of a status": {
			func(_ context.Context, err error) error { return status.Errorf(codes.DataLoss, "send: %v", err) },
			want{code: codes.DataLoss, message: "send: " + lostMessage},
		},
		"as the cause of a status": {
			func(_ context.Context, err error) error { return chosenError{err} },
			want{code: codes.DataLoss, message: "not sent"},
		},
	} {
		for _, tracked := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", tracked: ", tracked), func(t *testing.T) {
				err := sendAfterLoss(t, tracked, tc.wrap)
				tc.want.check(t, err, nil)
				if tc.want.code == codes.Internal {
					assert.ErrorContains(t, err, lockName, "the server's log names the lock")
				}
			})
		}
	}
}

// sendAfterLoss returns what the interceptors make of a handler that loses its lock and wraps the error of SendMsg.
func sendAfterLoss(t *testing.T, tracked bool, wrap func(context.Context, error) error) error {
	store := memstore.New()
	locks, err := guard.New(store)
	require.NoError(t, err)
	rules, err := grpcguard.New(grpcguard.Metadata(download, locks.Class("order"), "order"))
	require.NoError(t, err)
	info := &grpc.StreamServerInfo{FullMethod: download}
	locked := func(srv any, ss grpc.ServerStream) error {
		return rules.StreamServer()(srv, ss, info, func(_ any, ss grpc.ServerStream) error {
			require.NoError(t, store.Lose(locks.Class("order").Name("7")))
			return wrap(ss.Context(), ss.SendMsg(reply(download)))
		})
	}
	ss := idleStream{ctx: metadata.NewIncomingContext(t.Context(), metadata.Pairs("order", "7"))}
	if tracked {
		return grpcguard.TrackStream(locks)(nil, ss, info, locked)
	}
	return locked(nil, ss)
}

// guard.Do joins the error of its work with that of the lost lock.
func TestAStatusFromInsideALostLockKeepsItsOwnMessage(t *testing.T) {
	for _, method := range []string{unary, download} {
		for _, locked := range []bool{false, true} {
			t.Run(fmt.Sprint(method, ", locked: ", locked), func(t *testing.T) {
				w := startTracked(t, locked)
				store := memstore.New()
				stock, err := guard.New(store)
				require.NoError(t, err)
				w.unary = func(ctx context.Context, _ *testpb.SimpleRequest) error {
					return guard.Do(ctx, stock.Name("secret"), func(context.Context) error {
						assert.NoError(t, store.Lose(stock.Name("secret")))
						return status.Error(codes.NotFound, "no such item")
					})
				}
				w.stream = func(ss grpc.ServerStream) error { return w.unary(ss.Context(), nil) }
				_, err = w.call(t.Context(), t, method)
				want{code: codes.NotFound, message: "no such item"}.check(t, err, nil)
				assert.ErrorIs(t, w.next(t).err, guard.ErrLost)
			})
		}
	}
}

func TestAWrappedStatusLosesItsTextOnlyBesideTheErrorOfALock(t *testing.T) {
	locks, err := guard.New(memstore.New())
	require.NoError(t, err)
	rules, err := grpcguard.New(grpcguard.Metadata(download, locks, "order"))
	require.NoError(t, err)
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("order", "7"))
	chosen := status.Error(codes.NotFound, "no such item")
	for name, intercept := range map[string]grpc.StreamServerInterceptor{
		"the lock":      rules.StreamServer(),
		"TrackStream":   grpcguard.TrackStream(locks),
		"EndOnShutdown": grpcguard.EndOnShutdown(locks, download),
	} {
		messageOf := func(own error) string {
			handler := func(any, grpc.ServerStream) error { return own }
			return status.Convert(intercept(nil, idleStream{ctx: ctx}, &grpc.StreamServerInfo{FullMethod: download}, handler)).Message()
		}
		ordinary := fmt.Errorf("look up: %w", chosen)
		assert.Equal(t, ordinary.Error(), messageOf(ordinary), name)
		for _, ofLock := range []error{guard.ErrLost, guard.ErrHeld, guard.ErrUnavailable, guard.ErrNested, fence.ErrStale} {
			assert.Equal(t, "no such item", messageOf(errors.Join(chosen, ofLock)), "%s, %v", name, ofLock)
		}
	}
}

// idleStream is a stream on which nothing is sent or received.
type idleStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s idleStream) Context() context.Context { return s.ctx }
func (idleStream) SetTrailer(metadata.MD)     {}
