// Command holdfast is the command of the main module with a client for etcd added.
//
//	holdfast run --store etcd://etcd1,etcd2,etcd3 import -- ./import.sh
//
// To install it, run in an empty directory:
//
//	go mod init build
//	go get -tool github.com/holdfast-go/holdfast/guard/etcdstore/cmd/holdfast@latest
//	go install tool
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/namespace"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/grpclog"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/leader"
	"github.com/holdfast-go/holdfast/internal/command/app"
	"github.com/holdfast-go/holdfast/internal/command/stores"
)

// connectLimit is the default of gRPC. A shorter one would shut out users with a slow resolver or link, since a URL cannot raise it.
const connectLimit = 20 * time.Second

func main() {
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard))
	stores.Provide("etcd", open)
	os.Exit(app.Main(os.Args[1:]))
}

func open(c stores.Config, addresses []stores.Address) (*stores.Store, error) {
	a := addresses[0]
	switch {
	case len(a.Path) > 1 || len(a.Query) > 0:
		return nil, errors.New("an etcd URL has no path and no parameters; a key prefix belongs after --prefix")
	case (a.User == "") != (a.Password == ""): // The client would ignore the one that is given.
		return nil, errors.New("etcd needs both a user and a password, or neither")
	}
	ctx, cancel := context.WithCancel(context.Background())
	config := clientv3.Config{
		Context: ctx, Username: a.User, Password: a.Password, TLS: a.TLS, Logger: zap.NewNop(),
		DialTimeout: stores.ConnectWithin, DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second,
		DialOptions: []grpc.DialOption{etcdstore.LimitConnect(connectLimit), grpc.WithChainUnaryInterceptor(login(a.Secret()))},
	}
	scheme := "http://"
	if a.TLS != nil {
		scheme = "https://"
	}
	for _, host := range a.Hosts {
		config.Endpoints = append(config.Endpoints, scheme+host)
	}
	connect := func() (stores.Backend, error) {
		client, err := clientv3.New(config) // With a password, this logs in.
		switch {
		case errors.Is(err, rpctypes.ErrAuthFailed):
			return nil, stores.Refused(err)
		case err != nil:
			return nil, fmt.Errorf("%w: %w", guard.ErrUnavailable, err)
		case c.Prefix != "":
			client.KV = namespace.NewKV(client.KV, c.Prefix)
			client.Watcher = namespace.NewWatcher(client.Watcher, c.Prefix)
			client.Lease = namespace.NewLease(client.Lease, c.Prefix)
		}
		context.AfterFunc(ctx, func() { _ = client.Close() })
		return etcdstore.New(client), nil
	}
	locks := &stores.Deferred{Servers: strings.Join(a.Hosts, ","), Connect: connect}
	return &stores.Store{Locks: locks, Close: func() { cancel() }, SharesRoundTrips: true}, nil
}

// login follows the password's file, and makes a login report why there is no connection, and not only that its time is up.
// It also passes over members that have no leader.
func login(secret *stores.Password) grpc.UnaryClientInterceptor {
	return func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		credentials, ok := request.(*etcdserverpb.AuthenticateRequest)
		if !ok {
			return invoke(ctx, method, request, reply, conn, opts...)
		}
		return secret.Login(func(password string) error {
			attempt := &etcdserverpb.AuthenticateRequest{Name: credentials.GetName(), Password: password}
			_, err := leader.Seek(ctx, func(ctx context.Context) (any, error) {
				return reply, invoke(ctx, method, attempt, reply, conn, append(opts, grpc.WaitForReady(false))...)
			})
			return err
		}, func(err error) bool { return errors.Is(rpctypes.Error(err), rpctypes.ErrAuthFailed) })
	}
}
