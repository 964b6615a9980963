package etcdstore_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
)

// asBefore36 gives the refusal of a learner the code of older servers, after which the client repeats no write.
func asBefore36(ctx context.Context, method string, in, out any, c *grpc.ClientConn, call grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	err := call(ctx, method, in, out, c, opts...)
	if message := status.Convert(err).Message(); message == "etcdserver: rpc not supported for learner" {
		return status.Error(codes.Unavailable, message)
	}
	return err
}

// A cluster has a learner while a member is added or replaced.
func TestALearnerAmongTheEndpointsFailsNoCall(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		voters int
		user   string
		isOld  bool
	}{{voters: 2}, {voters: 1, isOld: true}, {voters: 1, user: "app"}} {
		t.Run(fmt.Sprintf("%+v", tc), func(t *testing.T) {
			flags := []string{"--unsafe-no-fsync", "--strict-reconfig-check=false", "--bcrypt-cost=8"}
			voters := etcdtest.Start(t, tc.voters, flags...)
			members := append([]*etcdtest.Node{etcdtest.AddLearner(t, voters, flags...)}, voters...)
			if tc.user != "" {
				addUsers(t, voters[0])
			}
			var opts []grpc.DialOption
			if tc.isOld {
				opts = append(opts, grpc.WithChainUnaryInterceptor(asBefore36))
			}
			c := quietClient(t, members, tc.user, opts...)
			for round := range 6 {
				s := etcdstore.New(c) // It has no open stream.
				l := acquire(t, s, request(fmt.Sprint(round)))
				l, err := s.Renew(t.Context(), l)
				require.NoError(t, err)
				require.NoError(t, save(t, s, l, 1, time.Minute))
				l.Rest = time.Minute
				require.NoError(t, s.Release(t.Context(), l))
				require.NoError(t, s.Break(t.Context(), l.Name, l.Token))
				assert.NotContains(t, fmt.Sprint(warnings(t, c)), "could not be checked") // That includes the watch of a waiter.
			}
		})
	}
}
