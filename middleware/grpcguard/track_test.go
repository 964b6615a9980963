package grpcguard_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

// startTracked starts a server whose calls are tracked, and perhaps locked too.
func startTracked(t *testing.T, locked bool) *world {
	var locks *guard.Guard
	return start(t, setup{
		policies: []guard.Option{guard.NoWait()},
		rules:    func(g *guard.Guard) []grpcguard.Rule { locks = g; return byMetadata(g) },
		options: func(rules *grpcguard.Rules) []grpc.ServerOption {
			opts := []grpc.ServerOption{grpc.ChainUnaryInterceptor(grpcguard.TrackUnary(locks)), grpc.ChainStreamInterceptor(grpcguard.TrackStream(locks))}
			if locked {
				opts = append(opts, rules.ServerOptions()...)
			}
			return opts
		},
	})
}

// runOutOfTime begins a Shutdown that cancels all work at once.
func (w *world) runOutOfTime() {
	expired, cancel := context.WithCancel(context.Background())
	cancel()
	go w.locks.Shutdown(expired)
}

func TestWhatATrackedCallAnswersInTheGraceOfShutdown(t *testing.T) {
	for _, locked := range []bool{false, true} {
		for own, want := range map[error]codes.Code{
			nil:                              codes.OK,
			context.Canceled:                 codes.Internal,
			status.Error(codes.Canceled, ""): codes.Internal,
			status.Error(codes.NotFound, ""): codes.NotFound,
		} {
			t.Run(want.String(), func(t *testing.T) {
				w := startTracked(t, locked)
				w.unary = func(ctx context.Context, _ *testpb.SimpleRequest) error {
					w.runOutOfTime()
					<-ctx.Done()
					return own
				}
				trailer, err := w.call(t.Context(), t, unary)
				assert.Equal(t, want, status.Code(err))
				if own != nil {
					assert.Contains(t, trailer.Get("grpc-retry-pushback-ms"), "-1")
				}
				for _, method := range []string{unary, duplex} {
					_, err = w.call(t.Context(), t, method)
					assert.Equal(t, codes.Unavailable, status.Code(err))
				}
			})
		}
	}
}

func TestAStreamThatShutdownCancelsDoesNotEndWithOK(t *testing.T) {
	for name, open := range map[string]func(*testing.T) *world{
		"tracked": func(t *testing.T) *world { return startTracked(t, false) },
		"locked":  func(t *testing.T) *world { return start(t, setup{}) },
	} {
		t.Run(name, func(t *testing.T) {
			w := open(t)
			w.stream = func(ss grpc.ServerStream) error {
				assert.NoError(t, ss.RecvMsg(request(duplex, "")))
				w.runOutOfTime()
				assert.ErrorIs(t, ss.RecvMsg(request(duplex, "")), guard.ErrClosed)
				return nil
			}
			assert.Equal(t, codes.Internal, status.Code(end(w.open(t.Context(), t, duplex, new(metadata.MD)), duplex)))
		})
	}
}

func TestATrackedCallHasNotRunOnlyBeforeItsFirstLock(t *testing.T) {
	for name, tc := range map[string]struct {
		locked bool
		keys   []string
		want   codes.Code
	}{
		"the lock of the rule": {true, nil, codes.Aborted},
		"the first lock":       {false, []string{"7", "8"}, codes.Aborted},
		"the second lock":      {false, []string{"8", "7"}, codes.Internal},
	} {
		t.Run(name, func(t *testing.T) {
			w := startTracked(t, tc.locked)
			lock, err := guard.Acquire(t.Context(), w.class.Name("7"))
			require.NoError(t, err)
			defer lock.Release()
			w.unary = func(ctx context.Context, _ *testpb.SimpleRequest) error {
				for _, key := range tc.keys {
					if st, refused := grpcguard.Status(guard.Do(ctx, w.class.Name(key), func(context.Context) error { return nil }), false); refused {
						return st.Err()
					}
				}
				return nil
			}
			_, err = w.call(t.Context(), t, unary)
			assert.Equal(t, tc.want, status.Code(err))
		})
	}
}

func TestATrackedCallThatHidesTheErrorOfALockIsInternal(t *testing.T) {
	w := startTracked(t, false)
	w.unary = func(ctx context.Context, _ *testpb.SimpleRequest) error {
		guard.ReportEnd(ctx, w.class.Name("7"), guard.ErrUnavailable)
		return errPlain
	}
	_, err := w.call(t.Context(), t, unary)
	assert.Equal(t, codes.Internal, status.Code(err))
	assert.Panics(t, func() { grpcguard.TrackStream(nil) })
}
