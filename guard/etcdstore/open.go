package etcdstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/guard"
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
// A failed login matches [guard.ErrUnavailable], and is permanent if the password or a TLS setting is wrong.
// A bad config matches [guard.ErrInvalid].
func Open(config clientv3.Config) (*Store, error) {
	if err := validateConfig(config); err != nil {
		return nil, fmt.Errorf("%w: etcdstore: %w", guard.ErrInvalid, err)
	}
	config.DialKeepAliveTime = cmp.Or(config.DialKeepAliveTime, keepAliveTime)
	config.DialKeepAliveTimeout = cmp.Or(config.DialKeepAliveTimeout, keepAliveTimeout)
	config.DialTimeout = cmp.Or(config.DialTimeout, loginLimit)
	login := &firstLogin{endpoints: config.Endpoints}
	defaults := []grpc.DialOption{LimitConnect(connectLimit), grpc.WithChainUnaryInterceptor(login.intercept)}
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

// explainOpen classifies an error of clientv3.New. Those that come from no request are about the config.
func explainOpen(err error) error {
	down, isDown := errors.AsType[*connectionError](err)
	_, isOfEtcd := errors.AsType[rpctypes.EtcdError](err)
	_, isOfGRPC := status.FromError(err)
	isOfContext := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
	switch {
	case badLogin(err), isDown && down.permanent:
		return storekit.Permanent(fmt.Errorf("etcdstore: %w", err))
	case isOfEtcd, isOfGRPC, isOfContext:
		return fmt.Errorf("%w: etcdstore: %w", guard.ErrUnavailable, err)
	}
	return fmt.Errorf("%w: etcdstore: %w", guard.ErrInvalid, err)
}
