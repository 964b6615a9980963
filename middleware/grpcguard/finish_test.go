package grpcguard_test

import (
	"context"
	"net"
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
	"google.golang.org/grpc/test/bufconn"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

// These tests show when the end of a call reaches a handler that has begun.

// waitingServer runs in a synctest bubble. Its handlers wait for their context.
type waitingServer struct {
	store  *memstore.Store
	locks  *guard.Guard
	rules  []grpcguard.Rule
	client world
	causes chan error
}

func newWaitingServer(t *testing.T, options ...guard.Option) *waitingServer {
	s := &waitingServer{store: memstore.New(), causes: make(chan error, 1)}
	var err error
	s.locks, err = guard.New(s.store, options...)
	require.NoError(t, err)
	s.rules = everything(s.locks.Class("order"))
	return s
}

// serve puts the rules inside the given interceptors.
func (s *waitingServer) serve(t *testing.T, outside ...grpc.ServerOption) {
	rules, err := grpcguard.New(s.rules...)
	require.NoError(t, err)
	server, listener := grpc.NewServer(append(outside, rules.ServerOptions()...)...), bufconn.Listen(1<<20)
	wait := func(ctx context.Context) error {
		<-ctx.Done()
		s.causes <- context.Cause(ctx)
		return ctx.Err()
	}
	testpb.RegisterTestServiceServer(server, &service{
		unary:  func(ctx context.Context, _ *testpb.SimpleRequest) error { return wait(ctx) },
		stream: func(stream grpc.ServerStream) error { return wait(stream.Context()) },
	})
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.GracefulStop)

	s.client.conn, err = grpc.NewClient("passthrough:///bubble", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, s.client.conn.Close()) })
}

// endOf makes a call, and returns when and why the context of its handler has ended.
func (s *waitingServer) endOf(ctx context.Context, t *testing.T, method string) (time.Duration, error) {
	began := time.Now()
	s.client.open(ctx, t, method, new(metadata.MD))
	cause := <-s.causes
	return time.Since(began), cause
}

// leavings are the ways in which a client leaves after a second.
var leavings = map[string]func(*testing.T) context.Context{
	"a cancellation": func(t *testing.T) context.Context {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		return ctx
	},
	"a deadline": func(t *testing.T) context.Context {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		t.Cleanup(cancel)
		return ctx
	},
}

func TestAHandlerEndsAMinuteAfterItsClientUnlessItStreamsResponsesOrHasAnOption(t *testing.T) {
	for name, tc := range map[string]struct {
		options          []guard.Option
		single, streamed time.Duration // These are the overtimes of a method with one response, and with a stream of them.
	}{
		"no option":           {nil, time.Minute, 0},
		"RunToCompletion(0)":  {[]guard.Option{guard.RunToCompletion(0)}, 0, 0},
		"RunToCompletion(5s)": {[]guard.Option{guard.RunToCompletion(5 * time.Second)}, 5 * time.Second, 5 * time.Second},
	} {
		for method, desc := range descs {
			overtime := tc.single
			if desc.ServerStreams {
				overtime = tc.streamed
			}
			for leaving, leave := range leavings {
				t.Run(name+"/"+leaving+method, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						s := newWaitingServer(t, tc.options...)
						s.serve(t)
						after, _ := s.endOf(leave(t), t, method)
						assert.Equal(t, time.Second+overtime, after)
					})
				})
			}
		}
	}
}

func serversTimeout(d time.Duration) grpc.ServerOption {
	return grpc.ChainUnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		ctx, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		return next(ctx, req)
	})
}

func TestADeadlineThatTheServerHasSetEndsItsHandlerOnTime(t *testing.T) {
	const ofServer = 2 * time.Second
	for name, tc := range map[string]struct {
		client func(*testing.T) context.Context
		want   time.Duration
	}{
		"a client without a deadline": {func(t *testing.T) context.Context { return t.Context() }, ofServer},
		"a client with a later deadline": {func(t *testing.T) context.Context {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			t.Cleanup(cancel)
			return ctx
		}, ofServer},
		"a client that cancels":             {leavings["a cancellation"], ofServer},
		"a client with an earlier deadline": {leavings["a deadline"], time.Second + time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newWaitingServer(t)
				s.serve(t, serversTimeout(ofServer))
				after, _ := s.endOf(tc.client(t), t, unary)
				assert.Equal(t, tc.want, after)
			})
		})
	}
}

func TestTheWaitLeavesTheHandlerHalfOfTheServersDeadlineOrATenthWithMaxWait(t *testing.T) {
	for maxWait, want := range map[time.Duration]time.Duration{0: time.Second, 5 * time.Second: 1800 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			s := newWaitingServer(t)
			if maxWait > 0 {
				s.rules = []grpcguard.Rule{grpcguard.Field(unary, s.locks.Class("order"), "payload.body").MaxWait(maxWait)}
			}
			s.serve(t, serversTimeout(2*time.Second))
			holder, err := guard.Acquire(t.Context(), s.locks.Name("order", "7"))
			require.NoError(t, err)
			defer holder.Release()
			began := time.Now()
			_, err = s.client.call(t.Context(), t, unary)
			assert.Equal(t, codes.Aborted, codeOf(err))
			assert.Equal(t, want, time.Since(began))
		})
	}
}

func TestALossMaxHoldAndAShutdownEndAHandlerAtOnceAfterItsClientHasLeft(t *testing.T) {
	const cutAt = 3 * time.Second
	for reason, cut := range map[string]func(*testing.T, *waitingServer){
		guard.LostMaxHold: func(*testing.T, *waitingServer) {},
		guard.LostGone:    func(t *testing.T, s *waitingServer) { assert.NoError(t, s.store.Lose(s.locks.Name("order", "7"))) },
		guard.LostShutdown: func(t *testing.T, s *waitingServer) {
			over, cancel := context.WithCancel(t.Context())
			cancel()
			_ = s.locks.Shutdown(over)
		},
	} {
		for leaving, leave := range leavings {
			t.Run(reason+"/"+leaving, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newWaitingServer(t, guard.MaxHold(cutAt+time.Millisecond))
					s.serve(t)
					time.AfterFunc(cutAt, func() { cut(t, s) })
					after, cause := s.endOf(leave(t), t, unary)
					assert.InDelta(t, cutAt, after, float64(time.Millisecond))
					var lost *guard.LostError
					require.ErrorAs(t, cause, &lost)
					assert.Equal(t, reason, lost.Reason)
				})
			})
		}
	}
}

func TestEndOnShutdownCancelsALockedUploadAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newWaitingServer(t)
		s.serve(t, grpc.ChainStreamInterceptor(grpcguard.EndOnShutdown(s.locks, upload)))
		time.AfterFunc(time.Second, func() { _ = s.locks.Shutdown(t.Context()) })
		after, cause := s.endOf(t.Context(), t, upload)
		assert.Equal(t, time.Second, after)
		assert.ErrorIs(t, cause, guard.ErrClosed)
	})
}
