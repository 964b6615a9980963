package etcdstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/leader"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

const (
	keepAliveTime    = 10 * time.Second // gRPC allows no less.
	keepAliveTimeout = 3 * time.Second
	connectLimit     = 6 * time.Second
	loginLimit       = 10 * time.Second
)

// Open returns a Store with a client of its own, which soon notices a silent member and connects again. Unless config
// has other values, the client gets a DialKeepAliveTime of 10 s, a DialKeepAliveTimeout of 3 s and [LimitConnect] of 6 s.
//
// Without a password, Open sends nothing. With one, it logs in, and waits for that for the DialTimeout, by default 10 s.
// A failed login matches [guard.ErrUnavailable], and is permanent if the password is wrong. A bad config
// matches [guard.ErrInvalid].
func Open(config clientv3.Config) (*Store, error) {
	if err := validateConfig(config); err != nil {
		return nil, fmt.Errorf("%w: etcdstore: %w", guard.ErrInvalid, err)
	}
	config.DialKeepAliveTime = cmp.Or(config.DialKeepAliveTime, keepAliveTime)
	config.DialKeepAliveTimeout = cmp.Or(config.DialKeepAliveTimeout, keepAliveTimeout)
	config.DialTimeout = cmp.Or(config.DialTimeout, loginLimit)
	defaults := []grpc.DialOption{LimitConnect(connectLimit), grpc.WithChainUnaryInterceptor(interceptLogin)}
	config.DialOptions = slices.Concat(defaults, config.DialOptions) // A later option overrides an earlier one.
	client, err := clientv3.New(config)
	if err != nil {
		return nil, explainOpen(err)
	}
	s := New(client)
	s.closeClient = sync.OnceValue(client.Close)
	return s, nil
}

// Close closes the client that [Open] has made, and does nothing after [New]. Close the Guard first, since it
// releases its locks.
func (s *Store) Close() error {
	if s.closeClient == nil {
		return nil
	}
	return s.closeClient()
}

// validateConfig refuses the mistakes that the client would ignore or take for an outage.
func validateConfig(config clientv3.Config) error {
	if (config.Username == "") != (config.Password == "") {
		return errors.New("set both Username and Password, or neither")
	}
	if min(config.DialKeepAliveTime, config.DialKeepAliveTimeout, config.DialTimeout) < 0 {
		return errors.New("DialKeepAliveTime, DialKeepAliveTimeout and DialTimeout must not be negative")
	}
	for i, endpoint := range config.Endpoints {
		switch {
		case endpoint == "", strings.Contains(endpoint, ","):
			return fmt.Errorf("Endpoints[%d] is not one address such as https://etcd1:2379", i)
		case config.TLS != nil && strings.HasPrefix(endpoint, "http://"):
			return fmt.Errorf("Endpoints[%d] begins with http://, for which the client would ignore the TLS settings", i)
		}
	}
	return nil
}

// explainOpen classifies an error of clientv3.New. Those that come from no request are about the config.
func explainOpen(err error) error {
	_, isOfEtcd := errors.AsType[rpctypes.EtcdError](err)
	_, isOfGRPC := status.FromError(err)
	isOfContext := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
	switch {
	case badLogin(err):
		return storekit.Permanent(fmt.Errorf("etcdstore: %w", err))
	case isOfEtcd, isOfGRPC, isOfContext:
		return fmt.Errorf("%w: etcdstore: %w", guard.ErrUnavailable, err)
	}
	return fmt.Errorf("%w: etcdstore: %w", guard.ErrInvalid, err)
}

// interceptLogin takes logins past members without a leader. If a login runs out of time, its error keeps the reason
// that gRPC gives, such as a rejected certificate. The client would drop that reason.
func interceptLogin(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if method != etcdserverpb.Auth_Authenticate_FullMethodName {
		return invoke(ctx, method, request, reply, conn, opts...)
	}
	_, err := leader.Seek(ctx, func(ctx context.Context) (any, error) {
		return reply, invoke(ctx, method, request, reply, conn, opts...)
	})
	if status.Code(err) == codes.DeadlineExceeded {
		return fmt.Errorf("no login: %w: %s", context.DeadlineExceeded, status.Convert(err).Message())
	}
	return err
}
