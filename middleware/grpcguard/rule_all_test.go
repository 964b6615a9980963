package grpcguard_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

type withPayload interface{ GetPayload() *testpb.Payload }

// byIDs is a rule that locks each of the ids in a request's payload. A comma follows each of them.
func byIDs(method string, c *guard.Guard) grpcguard.Rule {
	return grpcguard.MethodAll(method, func(_ context.Context, req withPayload) (names []guard.Name, _ error) {
		ids := strings.Split(string(req.GetPayload().GetBody()), ",")
		for _, id := range ids[:len(ids)-1] {
			names = append(names, c.Name(id))
		}
		return names, nil
	})
}

// severalLocks is a unary method under byIDs, without a network.
type severalLocks struct {
	store     *memstore.Store
	orders    *guard.Guard
	intercept grpc.UnaryServerInterceptor
}

func withSeveralLocks(t *testing.T, f func(t *testing.T, s severalLocks)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		store := memstore.New()
		locks, err := guard.New(store)
		require.NoError(t, err)
		rules, err := grpcguard.New(byIDs(unary, locks.Class("order")))
		require.NoError(t, err)
		f(t, severalLocks{store, locks.Class("order"), rules.UnaryServer()})
		require.NoError(t, locks.Close(t.Context()))
	})
}

func (s severalLocks) call(ctx context.Context, ids string, handler func(context.Context) error) error {
	_, err := s.intercept(ctx, request(unary, ids), &grpc.UnaryServerInfo{FullMethod: unary}, func(ctx context.Context, _ any) (any, error) {
		return reply(unary), handler(ctx)
	})
	return err
}

func succeed(context.Context) error { return nil }

func TestMethodAllHoldsAllNamesInEachKindOfMethod(t *testing.T) {
	w := start(t, setup{rules: func(c *guard.Guard) (rules []grpcguard.Rule) {
		for method := range descs {
			rules = append(rules, grpcguard.MethodAll(method, func(_ context.Context, req withPayload) ([]guard.Name, error) {
				return []guard.Name{c.Name("08"), c.Name(string(req.GetPayload().GetBody()))}, nil
			}))
		}
		return rules
	}})
	seen := make(chan []string, 1)
	noteLocks := func(ctx context.Context) error {
		grants, err := fence.Grants(ctx)
		var names []string
		for _, grant := range grants {
			names = append(names, grant.Name)
		}
		seen <- names
		return err
	}
	w.unary = func(ctx context.Context, _ *testpb.SimpleRequest) error { return noteLocks(ctx) }
	w.stream = func(s grpc.ServerStream) error { return noteLocks(s.Context()) }
	for method := range descs {
		_, err := w.call(t.Context(), t, method)
		require.NoError(t, err)
		assert.ElementsMatch(t, []string{"order/7", "order/8", "order/08"}, <-seen, method)
	}
}

func TestMethodAllWaitsForAllNamesTogether(t *testing.T) {
	withSeveralLocks(t, func(t *testing.T, s severalLocks) {
		for name, ttl := range map[string]time.Duration{"order/1": 3 * time.Second, "order/2": time.Hour} {
			_, err := s.store.Acquire(t.Context(), guard.Request{Name: name, Owner: "testrivaltestrivaltest", TTL: ttl})
			require.NoError(t, err)
		}
		began := time.Now()
		assert.Equal(t, codes.Aborted, status.Code(s.call(t.Context(), "2,1,", succeed)))
		assert.Equal(t, 5*time.Second, time.Since(began))
	})
}

func TestTheLossOfAnyNameOfMethodAllGivesInternal(t *testing.T) {
	for _, lost := range []string{"1", "2"} {
		withSeveralLocks(t, func(t *testing.T, s severalLocks) {
			err := s.call(t.Context(), "1,2,", func(context.Context) error { return s.store.Lose(s.orders.Name(lost)) })
			assert.Equal(t, codes.Internal, status.Code(err))
			assert.ErrorIs(t, err, guard.ErrLost)
		})
	}
}

func TestAHandlerUnderMethodAllOutlastsItsClientByAMinute(t *testing.T) {
	withSeveralLocks(t, func(t *testing.T, s severalLocks) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		require.Error(t, s.call(ctx, "1,2,", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }))
		assert.Equal(t, time.Second+time.Minute, time.Since(began))
	})
}

func TestMethodAllRefusesUnusableNames(t *testing.T) {
	withSeveralLocks(t, func(t *testing.T, s severalLocks) {
		for want, ids := range map[string]string{
			"names no lock":                   "",
			"101 locks, and the limit is 100": strings.Repeat("1,", 101),
			"is empty":                        "1,,",
			"too long":                        "1," + strings.Repeat("2", 600) + ",",
		} {
			refusal := status.Convert(s.call(t.Context(), ids, succeed))
			assert.Equal(t, codes.InvalidArgument, refusal.Code())
			assert.Contains(t, refusal.Message(), want)
		}
		assert.NoError(t, s.call(t.Context(), strings.Repeat("1,", 100), succeed))
	})
}

func TestNewRefusesMethodAllWithoutAFunction(t *testing.T) {
	_, err := grpcguard.New(grpcguard.MethodAll[withPayload](unary, nil))
	assert.ErrorIs(t, err, guard.ErrInvalid)
}
