package grpcguard_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

const neutralMessage = "the call has failed because of a lock"

// errorsOfLocks returns an error of each kind that has the name "secret" in its text.
func errorsOfLocks(t *testing.T) (errs map[string]error) {
	synctest.Test(t, func(t *testing.T) { errs = provokeErrors(t) })
	return errs
}

func provokeErrors(t *testing.T) map[string]error {
	store := memstore.New()
	locks, err := guard.New(store, guard.Label("secret-host"), guard.NoWait())
	require.NoError(t, err)
	name, errs := locks.Name("secret"), map[string]error{
		"stale":       &fence.StaleError{Name: "secret", Presented: 1, Seen: 2},
		"over":        &fence.StaleError{Name: "secret", Presented: 1},
		"shutdown":    &guard.LostError{Name: "secret", Reason: guard.LostShutdown},
		"a cool-down": &guard.HeldError{Name: "secret", Rests: true},
	}
	errs["lost"] = guard.Do(t.Context(), name, func(ctx context.Context) error {
		errs["held"] = guard.Do(t.Context(), name, context.Cause)
		errs["nested"] = guard.Do(ctx, name, context.Cause)
		return store.Lose(name)
	})
	errs["invalid"] = guard.Save(t.Context(), name, time.Hour, 1)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	errs["cancelled"] = guard.Do(cancelled, name, context.Cause)
	store.SetOutage(true)
	errs["unavailable"] = guard.Do(t.Context(), name.With(guard.Wait(2*time.Second)), context.Cause)
	store.SetOutage(false)
	require.NoError(t, locks.Close(t.Context()))
	return errs
}

// onlyFor returns a setup in which method alone has a rule.
func onlyFor(method string) setup {
	return setup{rules: func(g *guard.Guard) []grpcguard.Rule { return []grpcguard.Rule{grpcguard.Metadata(method, g, "order")} }}
}

// failWith lets every method return what fail does.
func (w *world) failWith(fail func(context.Context) error) {
	w.unary = func(ctx context.Context, _ *testpb.SimpleRequest) error { return fail(ctx) }
	w.stream = func(ss grpc.ServerStream) error { return fail(ss.Context()) }
}

func TestAClientReadsNoLockInAnyFormOfAnError(t *testing.T) {
	forms := map[string]func(error) error{
		"bare":                func(err error) error { return err },
		"wrapped":             func(err error) error { return fmt.Errorf("pay: %w", err) },
		"as text":             func(err error) error { return errors.New("pay: " + err.Error()) },
		"in a status":         func(err error) error { return status.Errorf(codes.DataLoss, "pay: %v", err) },
		"by FromContextError": func(err error) error { return status.FromContextError(err).Err() },
	}
	errs := errorsOfLocks(t)
	for _, listed := range []string{unary, download} {
		w := start(t, onlyFor(listed))
		for kind, ofLock := range errs {
			for form, wrap := range forms {
				w.failWith(func(context.Context) error { return wrap(ofLock) })
				for _, method := range []string{unary, download} {
					_, err := w.call(t.Context(), t, method)
					require.Error(t, err)
					assert.NotContains(t, err.Error(), "secret", "%s, %s, %s", kind, form, method)
					assert.ErrorContains(t, w.next(t).err, "secret", "the server's log has the name: %s, %s, %s", kind, form, method)
				}
			}
		}
	}
}

func TestOnlyTheMessageOfALocksErrorIsReplaced(t *testing.T) {
	errs := errorsOfLocks(t)
	retry, err := status.New(codes.Aborted, errs["held"].Error()).WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(time.Second)})
	require.NoError(t, err)
	for name, tc := range map[string]struct {
		own  error
		want want
	}{
		"held":           {errs["held"], want{code: codes.Unknown, message: neutralMessage}},
		"cancelled":      {errs["cancelled"], want{code: codes.Canceled, message: neutralMessage}},
		"with details":   {retry.Err(), want{code: codes.Aborted, message: neutralMessage, retryFrom: time.Second, retryTo: time.Second}},
		"in other words": {chattyError{}, want{code: codes.Unknown, message: neutralMessage}},
	} {
		t.Run(name, func(t *testing.T) {
			w := start(t, onlyFor(download))
			w.failWith(func(context.Context) error { return tc.own })
			trailer, err := w.call(t.Context(), t, unary)
			tc.want.check(t, err, trailer)
			assert.ErrorIs(t, w.next(t).err, tc.own)
		})
	}
}

func TestAClientReadsNoLockInTheStatusOfANameFunction(t *testing.T) {
	refusal := status.Error(codes.NotFound, errorsOfLocks(t)["held"].Error())
	w := start(t, setup{rules: func(*guard.Guard) []grpcguard.Rule {
		name := func(context.Context, *testpb.SimpleRequest) (guard.Name, error) { return guard.Name{}, refusal }
		return []grpcguard.Rule{grpcguard.Method(unary, name)}
	}})
	trailer, err := w.call(t.Context(), t, unary)
	want{code: codes.NotFound, message: neutralMessage}.check(t, err, trailer)
}

// chattyError is the refusal of a store that has its own words for it.
type chattyError struct{}

func (chattyError) Error() string        { return "secret is taken" }
func (chattyError) Is(target error) bool { return target == guard.ErrHeld }

func TestOtherErrorsKeepTheirMessage(t *testing.T) {
	w := start(t, onlyFor(unary))
	for _, own := range []error{
		errors.New(`safeguard: lease "7" has no funds`),
		status.Error(codes.PermissionDenied, `guard: "ann" lacks the role "admin"`),
		status.Error(codes.FailedPrecondition, guard.ErrHeld.Error()),
		context.DeadlineExceeded,
	} {
		w.failWith(func(context.Context) error { return own })
		for _, method := range []string{unary, download} {
			_, err := w.call(t.Context(), t, method)
			assert.Equal(t, status.Convert(own).Message(), status.Convert(err).Message(), method)
		}
	}
}

// The rules give a bare error a status to hide its text, which must not pass for the handler's choice further out.
func TestAnInterruptedMethodWithoutARuleIsInternalUnderTrackAndUnderOtherRules(t *testing.T) {
	for name, outer := range map[string]func(*guard.Guard) grpc.UnaryServerInterceptor{
		"Track": grpcguard.TrackUnary,
		"rules": func(g *guard.Guard) grpc.UnaryServerInterceptor {
			rules, err := grpcguard.New(grpcguard.Metadata(unary, g, "order"))
			require.NoError(t, err)
			return rules.UnaryServer()
		},
	} {
		t.Run(name, func(t *testing.T) {
			store := memstore.New()
			locks, err := guard.New(store)
			require.NoError(t, err)
			s := onlyFor(download)
			s.options = func(rules *grpcguard.Rules) []grpc.ServerOption {
				return append([]grpc.ServerOption{grpc.ChainUnaryInterceptor(outer(locks))}, rules.ServerOptions()...)
			}
			w := start(t, s)
			w.failWith(func(ctx context.Context) error {
				return guard.Do(ctx, locks.Name("secret"), func(context.Context) error { return store.Lose(locks.Name("secret")) })
			})
			trailer, err := w.call(t.Context(), t, unary)
			assert.Equal(t, codes.Internal, status.Code(err))
			assert.Equal(t, []string{"-1"}, trailer.Get("grpc-retry-pushback-ms"))
			require.NoError(t, locks.Close(t.Context()))
		})
	}
}
