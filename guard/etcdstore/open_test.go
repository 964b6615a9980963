package etcdstore_test

import (
	"context"
	"crypto/tls"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/leader"
	"github.com/holdfast-go/holdfast/internal/testenv/clienttest"
	"github.com/holdfast-go/holdfast/internal/testenv/etcd"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/retry"
)

func openStore(t *testing.T, config clientv3.Config) *etcdstore.Store {
	t.Helper()
	config.Logger = zap.NewNop()
	s, err := etcdstore.Open(config)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, s.Close()) })
	return s
}

func TestOpenRefusesABadConfig(t *testing.T) {
	address, secure := clienttest.ClosedAddress(t), &tls.Config{MinVersion: tls.VersionTLS12}
	one := []string{"http://" + address}
	for name, config := range map[string]clientv3.Config{
		"no endpoint":                           {},
		"an empty endpoint":                     {Endpoints: []string{""}},
		"a list in one endpoint":                {Endpoints: []string{one[0] + "," + one[0]}},
		"TLS that would be ignored":             {Endpoints: one, TLS: secure},
		"a space after a comma":                 {Endpoints: []string{one[0], " " + one[0]}},
		"TLS that the first endpoint turns off": {Endpoints: []string{one[0], "https://" + address}},
		"TLS that the first endpoint turns on":  {Endpoints: []string{"https://" + address, one[0]}},
		"the command's scheme":                  {Endpoints: []string{"etcd://" + address}},
		"no port":                               {Endpoints: []string{"http://127.0.0.1"}},
		"too high a port":                       {Endpoints: []string{"127.0.0.1:99999"}},
		"a path":                                {Endpoints: []string{one[0] + "/shop"}},
		"a login in the endpoint":               {Endpoints: []string{"http://app:secret@" + address}},
		"only a user":                           {Endpoints: one, Username: "app"},
		"only a password":                       {Endpoints: one, Password: "secret"},
		"a password and a token":                {Endpoints: one, Username: "app", Password: "secret", Token: "secret"},
		"a negative keep-alive":                 {Endpoints: one, DialKeepAliveTime: -1},
		"limits that conflict":                  {Endpoints: one, MaxCallSendMsgSize: 2, MaxCallRecvMsgSize: 1},
	} {
		_, err := etcdstore.Open(config)
		require.ErrorIs(t, err, guard.ErrInvalid, name)
		assert.NotContains(t, err.Error(), "secret", name)
	}
	openStore(t, clientv3.Config{Endpoints: one})
	openStore(t, clientv3.Config{Endpoints: one, Token: "secret"})
	openStore(t, clientv3.Config{Endpoints: []string{"https://" + address, address}, TLS: secure})
	openStore(t, clientv3.Config{Endpoints: []string{"https://" + address, address}})
	openStore(t, clientv3.Config{Endpoints: []string{one[0] + "/", address, "[::1]:2379", "etcd_1:2379", "unix:///run/my etcd.sock"}})
}

func TestOpenLimitsAnAttemptToConnectUnlessTheConfigDoes(t *testing.T) {
	for limit, options := range map[time.Duration][]grpc.DialOption{
		6 * time.Second:  nil,
		15 * time.Second: {etcdstore.LimitConnect(15 * time.Second)},
	} {
		synctest.Test(t, func(t *testing.T) {
			took := make(chan time.Duration, 10)
			silent := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
				began := time.Now()
				<-ctx.Done()
				took <- time.Since(began)
				return nil, ctx.Err()
			})
			s := openStore(t, clientv3.Config{Endpoints: []string{"unix://silent"}, DialOptions: append(options, silent)})
			_, _, err := s.Inspect(t.Context(), "x")
			require.ErrorIs(t, err, guard.ErrUnavailable)
			assert.Equal(t, limit, <-took)
		})
	}
}

func TestAHolderOfAnOpenedStoreOutlastsADroppedConnection(t *testing.T) {
	t.Parallel()
	wire := link.Start(t, proc.Use(t, etcd.Spec("--unsafe-no-fsync")).Addr())
	s := openStore(t, clientv3.Config{Endpoints: []string{"http://" + wire.Addr()}})
	r := request("x")
	r.TTL = time.Hour
	l := acquire(t, s, r)
	wire.Forget()
	require.Eventually(t, func() bool {
		_, err := s.Renew(t.Context(), l)
		return err == nil
	}, patience, time.Millisecond)
}

func TestOpenLogsIn(t *testing.T) {
	t.Parallel()
	node, _ := withUsers(t, "--bcrypt-cost=4")
	config := clientv3.Config{Endpoints: []string{node.URL}, Username: "app", Password: "secret", Logger: zap.NewNop()}
	require.NoError(t, openStore(t, config).Check(t.Context()))

	for name, refusal := range map[string]error{
		"past a member without a leader": rpctypes.ErrGRPCNoLeader,
		"during an election":             rpctypes.ErrGRPCLeaderChanged,
	} {
		t.Run(name, func(t *testing.T) {
			config, refusals := config, 0
			config.DialOptions = intercept(func(ctx context.Context, _ string) error {
				if refusals > 0 {
					return nil
				}
				refusals++
				assert.True(t, leader.Required(ctx), "a member without a leader would hold up the login")
				return refusal
			})
			openStore(t, config)
		})
	}
	t.Run("a wrong TLS setting is permanent", func(t *testing.T) {
		config := config
		config.TLS, config.DialTimeout = &tls.Config{MinVersion: tls.VersionTLS12}, patience
		_, err := etcdstore.Open(config)
		require.ErrorContains(t, err, "the client uses TLS and the server does not")
		assert.True(t, retry.IsPermanent(err), err)
	})
	t.Run("a wrong password is permanent", func(t *testing.T) {
		config := config
		config.Password = "wrong"
		_, err := etcdstore.Open(config)
		require.ErrorIs(t, err, guard.ErrUnavailable)
		assert.True(t, retry.IsPermanent(err), err)
	})
}

func TestOpenGivesUpALoginAfterTenSecondsAndSaysWhy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fails := grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return nil, assert.AnError })
		began := time.Now()
		_, err := etcdstore.Open(clientv3.Config{
			Endpoints: []string{"unix://down"}, Username: "app", Password: "secret", Logger: zap.NewNop(), DialOptions: []grpc.DialOption{fails},
		})
		assert.Equal(t, 10*time.Second, time.Since(began))
		require.ErrorIs(t, err, guard.ErrUnavailable)
		require.ErrorContains(t, err, assert.AnError.Error())
		assert.False(t, retry.IsPermanent(err))
	})
}

func TestCloseClosesOnlyTheClientOfOpen(t *testing.T) {
	t.Parallel()
	nodes := etcdtest.Start(t, 1, "--unsafe-no-fsync")
	opened, given := openStore(t, clientv3.Config{Endpoints: []string{nodes[0].URL}}), newStore(t, nodes)
	require.NoError(t, opened.Close())
	require.NoError(t, given.Close())
	require.ErrorContains(t, opened.Check(t.Context()), "the client is closed")
	assert.NoError(t, given.Check(t.Context()))
}
