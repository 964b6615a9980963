package grpcguard_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

func TestAMethodExcludesTheOtherSpellingsOfItsID(t *testing.T) {
	for method := range descs {
		w := start(t, setup{policies: []guard.Option{guard.NoWait()}})
		w.store.rival(t, time.Minute)
		for id, want := range map[string]codes.Code{"007": codes.Aborted, "+7": codes.Aborted, "070": codes.OK} {
			cs, err := w.conn.NewStream(t.Context(), descs[method], method)
			require.NoError(t, err)
			require.NoError(t, cs.SendMsg(request(method, id)))
			require.NoError(t, cs.CloseSend())
			assert.Equal(t, want, codeOf(end(cs, method)), "%s %s", method, id)
		}
	}
}

func TestOnlyMetadataWithACredentialNamesItsLockByAHash(t *testing.T) {
	const abcHash = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad" // printf abc | sha256sum
	locks, err := guard.New(memstore.New())
	require.NoError(t, err)
	for key, want := range map[string]string{
		"Authorization": abcHash, "proxy-authorization": abcHash, "cookie": abcHash, "x-api-key": abcHash, "grpcgateway-cookie": abcHash,
		"order": "abc",
	} {
		rules, err := grpcguard.New(grpcguard.Metadata(unary, locks, "tenant", key))
		require.NoError(t, err)
		ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("tenant", "acme", key, "abc"))
		_, err = rules.UnaryServer()(ctx, nil, &grpc.UnaryServerInfo{FullMethod: unary}, func(ctx context.Context, _ any) (any, error) {
			grant, err := fence.Require(ctx)
			assert.Equal(t, "acme/"+want, grant.Name, key)
			return nil, err
		})
		require.NoError(t, err)
	}
}

func TestARuleWithAMisspelledServiceStopsTheMethodsThatItMayMean(t *testing.T) {
	logged, before := new(strings.Builder), slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(logged, nil)))
	t.Cleanup(func() { slog.SetDefault(before) })
	for _, method := range []string{unary, download} {
		misspelled := strings.Replace(method, "grpc.testing.", "grpc.", 1)
		w := start(t, onlyFor(misspelled))
		w.failWith(func(context.Context) error { return status.Error(codes.DataLoss, "the handler ran") })
		for range 2 {
			trailer, err := w.call(t.Context(), t, method)
			want{code: codes.Internal, reason: "INVALID"}.check(t, err, trailer)
			require.ErrorIs(t, w.next(t).err, guard.ErrInvalid)
		}
		advice := method + " has no rule, and the service of the rule for " + misspelled + " is unknown; correct that name, or call Rules.Check"
		assert.Equal(t, 1, strings.Count(logged.String(), advice), logged)

		_, err := w.call(t.Context(), t, duplex)
		assert.Equal(t, codes.DataLoss, status.Code(err), "a method of another name runs")
	}
}

// serving is a server that has these services.
type serving map[string]grpc.ServiceInfo

func (s serving) GetServiceInfo() map[string]grpc.ServiceInfo { return s }

func TestANamesakeRunsOnceCheckHasFoundTheListedMethod(t *testing.T) {
	locks, err := guard.New(memstore.New())
	require.NoError(t, err)
	rules, err := grpcguard.New(grpcguard.Metadata("/own.Orders/Create", locks, "order"))
	require.NoError(t, err)
	intercept := rules.UnaryServer()
	codeOfCreate := func(service string) codes.Code {
		ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("order", "7"))
		info := &grpc.UnaryServerInfo{FullMethod: "/" + service + "/Create"}
		_, err := intercept(ctx, "request", info, func(_ context.Context, req any) (any, error) { return req, nil })
		return status.Code(err)
	}
	create := grpc.ServiceInfo{Methods: []grpc.MethodInfo{{Name: "Create"}}}

	assert.Equal(t, codes.OK, codeOfCreate("own.Orders"), "a service needs no generated code")
	require.Error(t, rules.Check(serving{"own.Users": create}))
	assert.Equal(t, codes.Internal, codeOfCreate("own.Users"))
	require.NoError(t, rules.Check(serving{"own.Users": create, "own.Orders": create}))
	assert.Equal(t, codes.OK, codeOfCreate("own.Users"))
}
