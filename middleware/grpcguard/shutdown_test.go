package grpcguard_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

// assertShutdownStatus checks that err has the code and the reason, and blames no lock.
func assertShutdownStatus(t *testing.T, err error, code codes.Code, reason string) {
	t.Helper()
	st := status.Convert(err)
	require.Equal(t, code, st.Code(), "%v", err)
	assert.Equal(t, reason, st.Details()[0].(*errdetails.ErrorInfo).GetReason())
	assert.Contains(t, st.Message(), "shutting down")
	assert.NotContains(t, st.Message(), "lock")
}

// startEnding starts a server with the named stream interceptors, of which "end" chooses the method duplex.
func startEnding(t *testing.T, order ...string) *world {
	var locks *guard.Guard
	return start(t, setup{
		rules: func(g *guard.Guard) []grpcguard.Rule { locks = g; return byMetadata(g) },
		options: func(rules *grpcguard.Rules) []grpc.ServerOption {
			all := map[string]grpc.StreamServerInterceptor{
				"end": grpcguard.EndOnShutdown(locks, duplex), "track": grpcguard.TrackStream(locks), "lock": rules.StreamServer(),
			}
			opts := []grpc.ServerOption{grpc.ChainUnaryInterceptor(rules.UnaryServer())}
			for _, name := range order {
				opts = append(opts, grpc.ChainStreamInterceptor(all[name]))
			}
			return opts
		},
	})
}

// shutDownDuring opens a stream and shuts the Guard down while handler runs. It returns what the client gets.
func (w *world) shutDownDuring(t *testing.T, method string, handler func(grpc.ServerStream) error) error {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	entered := make(chan struct{})
	w.stream = func(ss grpc.ServerStream) error {
		close(entered)
		return handler(ss)
	}
	cs := w.open(ctx, t, method, new(metadata.MD))
	<-entered
	require.NoError(t, w.locks.Shutdown(ctx))
	return end(cs, method)
}

func atCancellation(result error) func(grpc.ServerStream) error {
	return func(ss grpc.ServerStream) error {
		<-ss.Context().Done()
		return result
	}
}

func TestAChosenStreamEndsWithUnavailableWhenTheShutdownBegins(t *testing.T) {
	handlers := map[string]func(grpc.ServerStream) error{
		"returns nil":       atCancellation(nil),
		"returns CANCELLED": atCancellation(status.Error(codes.Canceled, "")),
		"waits for the client": func(ss grpc.ServerStream) error {
			for {
				if err := ss.RecvMsg(request(duplex, "")); err != nil {
					assert.ErrorIs(t, err, guard.ErrClosed)
					return status.Errorf(codes.Internal, "receiving: %v", err)
				}
			}
		},
	}
	for name, handler := range handlers {
		for _, order := range [][]string{{"end"}, {"end", "track", "lock"}, {"track", "end", "lock"}, {"track", "lock", "end"}} {
			t.Run(name, func(t *testing.T) {
				w := startEnding(t, order...)
				assertShutdownStatus(t, w.shutDownDuring(t, duplex, handler), codes.Unavailable, "SHUTDOWN")
				_, err := w.call(t.Context(), t, duplex)
				assertShutdownStatus(t, err, codes.Unavailable, "CLOSED")
			})
		}
	}
}

func TestEndOnShutdownLeavesOtherEndsAlone(t *testing.T) {
	t.Run("before the shutdown", func(t *testing.T) {
		w := startEnding(t, "track", "end")
		w.stream = func(grpc.ServerStream) error { return status.Error(codes.NotFound, "") }
		_, err := w.call(t.Context(), t, duplex)
		assert.Equal(t, codes.NotFound, status.Code(err))
	})
	t.Run("another method", func(t *testing.T) {
		w := startEnding(t, "end")
		w.stream = func(ss grpc.ServerStream) error { return ss.Context().Err() }
		require.NoError(t, w.locks.Shutdown(t.Context()))
		_, err := w.call(t.Context(), t, testpb.TestService_StreamingOutputCall_FullMethodName)
		require.NoError(t, err)
	})
	t.Run("a lost lock", func(t *testing.T) {
		err := startEnding(t, "end", "lock").shutDownDuring(t, duplex, atCancellation(guard.ErrLost))
		assert.Equal(t, codes.Internal, status.Code(err))
		assert.ErrorContains(t, err, "the lock was lost")
	})
}

func TestEndOnShutdownRefusesWhatIsNoStream(t *testing.T) {
	g, err := guard.New(memstore.New())
	require.NoError(t, err)
	for _, methods := range [][]string{nil, {""}, {duplex[1:]}, {duplex + "s"}, {duplex, unary}} {
		assert.Panics(t, func() { grpcguard.EndOnShutdown(g, methods...) }, "%q", methods)
	}
	assert.Panics(t, func() { grpcguard.EndOnShutdown(nil, duplex) })
	assert.NotPanics(t, func() { grpcguard.EndOnShutdown(g, "/without.GeneratedCode/Watch") })
}

func TestAShutdownOutOfTimeNamesTheMethodAndBlamesNoLock(t *testing.T) {
	for name, open := range map[string]func(*testing.T) *world{
		"tracked": func(t *testing.T) *world { return startTracked(t, false) },
		"locked":  func(t *testing.T) *world { return start(t, setup{}) },
	} {
		for _, method := range []string{unary, duplex} {
			t.Run(name+method, func(t *testing.T) {
				w, stopped := open(t), make(chan error, 1)
				expired, cancel := context.WithCancel(t.Context())
				cancel()
				w.unary = func(ctx context.Context, _ *testpb.SimpleRequest) error {
					go func() { stopped <- w.locks.Shutdown(expired) }()
					<-ctx.Done()
					return ctx.Err()
				}
				w.stream = func(ss grpc.ServerStream) error {
					assert.Error(t, w.unary(ss.Context(), nil))
					return nil
				}
				_, err := w.call(t.Context(), t, method)
				assertShutdownStatus(t, err, codes.Internal, "LOST")
				assert.ErrorContains(t, <-stopped, `cancelled work for ["`+method+`"]`)
			})
		}
	}
}

func TestTheErrorOfAnInnerCallThatMetAShutdownBlamesNoLock(t *testing.T) {
	st, _ := grpcguard.Status(errors.Join(errPlain, &guard.LostError{Reason: guard.LostShutdown}), true)
	assertShutdownStatus(t, st.Err(), codes.Internal, "LOST")
	for _, locked := range []bool{false, true} {
		w := startTracked(t, locked)
		w.unary = func(context.Context, *testpb.SimpleRequest) error { return guard.ErrClosed }
		_, err := w.call(t.Context(), t, unary)
		assertShutdownStatus(t, err, codes.Internal, "OTHER")
	}
}
