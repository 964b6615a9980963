package connectlock_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/genproto/googleapis/rpc/errdetails"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/examples/connectlock"
	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

type work = func(context.Context) (*text, error)

func succeed(context.Context) (*text, error) { return &text{}, nil }

// served returns work that calls handler through a server with the given middleware.
func served(t *testing.T, middleware func(http.Handler) http.Handler, handler work) work {
	const method = "/shop.v1.Orders/Pay"
	unary := connect.NewUnaryHandlerSimple(method, func(ctx context.Context, _ *text) (*text, error) { return handler(ctx) })
	server := httptest.NewServer(middleware(unary))
	t.Cleanup(server.Close)
	client := connect.NewClient[text, text](server.Client(), server.URL+method)
	return func(ctx context.Context) (*text, error) {
		_, err := client.CallUnary(ctx, connect.NewRequest(&text{}))
		return &text{}, err
	}
}

func untracked(next http.Handler) http.Handler { return next }

func under(name guard.Name, fn work) work {
	return func(ctx context.Context) (*text, error) { return connectlock.Value(ctx, name, fn) }
}

func invitesRetry(t *testing.T, err error) bool {
	var failure *connect.Error
	require.ErrorAs(t, err, &failure)
	for _, detail := range failure.Details() {
		if detail.Type() == "google.rpc.RetryInfo" {
			return true
		}
	}
	return false
}

func TestOnlyAHandlerThatHasNotBegunInvitesARetry(t *testing.T) {
	locks, err := guard.New(memstore.New(), guard.NoWait())
	require.NoError(t, err)
	held, err := guard.Acquire(t.Context(), locks.Name("stock"))
	require.NoError(t, err)
	defer held.Release()
	unreachable := memstore.New()
	unreachable.SetOutage(true)
	cutOff, err := guard.New(unreachable, guard.NoWait())
	require.NoError(t, err)

	order, tracked := locks.Name("order"), httpguard.Track(locks)
	lockedRoute := httpguard.New(locks, func(*http.Request) ([]string, error) { return []string{"order"}, nil })
	for refusal, stock := range map[connect.Code]guard.Name{
		connect.CodeAborted:     locks.Name("stock"),
		connect.CodeUnavailable: cutOff.Name("stock"),
	} {
		reserve := under(stock, succeed)
		elsewhere := served(t, untracked, reserve)
		for name, call := range map[string]work{
			"the only lock":           served(t, untracked, reserve),
			"the first lock, tracked": served(t, tracked, reserve),
		} {
			_, err := call(t.Context())
			assert.Equal(t, refusal, connect.CodeOf(err), name)
			assert.True(t, invitesRetry(t, err), name)
		}
		for name, call := range map[string]work{
			"inside Value":           served(t, untracked, under(order, reserve)),
			"inside a locked route":  served(t, lockedRoute, reserve),
			"at a service of others": served(t, untracked, under(order, elsewhere)),
			"at a service of others, wrapped": served(t, untracked, under(order, func(ctx context.Context) (*text, error) {
				_, err := elsewhere(ctx)
				return nil, connect.NewError(connect.CodeOf(err), err)
			})),
			"inside guard.Value": served(t, untracked, func(ctx context.Context) (*text, error) {
				return guard.Value(ctx, order, reserve)
			}),
			"after another lock, tracked": served(t, tracked, func(ctx context.Context) (*text, error) {
				_, err := connectlock.Value(ctx, order, succeed)
				assert.NoError(t, err)
				return reserve(ctx)
			}),
		} {
			_, err := call(t.Context())
			assert.Equal(t, connect.CodeInternal, connect.CodeOf(err), "%s: %v", name, err)
			assert.False(t, invitesRetry(t, err), name)
			assert.NotRegexp(t, "did not run|stock", err.Error(), name)
		}
	}
}

func TestAHandlerMayInviteARetryItself(t *testing.T) {
	locks, err := guard.New(memstore.New())
	require.NoError(t, err)
	later, err := connect.NewErrorDetail(&errdetails.RetryInfo{})
	require.NoError(t, err)
	own := connect.NewError(connect.CodeAborted, assert.AnError)
	own.AddDetail(later)
	_, err = connectlock.Value(t.Context(), locks.Name("order"), func(context.Context) (*text, error) { return nil, own })
	assert.Same(t, own, err)
}
