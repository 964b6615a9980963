package stores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
)

// discover returns a store that first asks the server what it is, and follows a node to its Cluster.
func (r *redisServer) discover() *Store {
	var cluster atomic.Pointer[redis.ClusterClient]
	locks := &Deferred{Servers: cmp.Or(r.store.Address(), strings.Join(r.address.Hosts, ""))}
	locks.Connect = func() (Backend, error) {
		node, single := r.client.(*redis.Client)
		if !single {
			return r.store, nil
		}
		switch mode, err := serverMode(node, r.connectLimit()); {
		case r.address.Query.Has("master_name") && redis.IsAuthError(err):
			return nil, Refused(fmt.Errorf(`%w (the password before "@" and --sentinel-password-file are for the Sentinels; `+
				"the parameter password and --password-file are for Redis)", err))
		case r.address.Query.Has("master_name") && errors.Is(err, redis.Nil): // go-redis calls such Sentinels unreachable.
			return nil, fmt.Errorf("%w: %s: no Sentinel that answered knows this master_name; SENTINEL MASTERS lists the names", guard.ErrUnavailable, locks.Servers)
		case err != nil: // The store can tell an outage from a refusal.
			return r.store, fmt.Errorf("%w: %s: %w", guard.ErrUnavailable, locks.Servers, err)
		case mode == "sentinel":
			return nil, Refused(errors.New("the server is a Sentinel: add ?master_name=NAME to the URL"))
		case mode != "cluster":
			return r.store, nil
		case node.Options().Network == "unix" || node.Options().DB != 0:
			return nil, Refused(errors.New("the server is a node of a Cluster: give its host and port, and no database"))
		}
		cluster.Store(clusterClient(r.address, clusterOptions(node.Options())))
		store, err := redisstore.New(cluster.Load(), r.options...)
		if err != nil {
			return nil, err
		}
		return store, nil
	}
	client := func(ctx context.Context) redis.UniversalClient {
		if _, err := locks.get(ctx); err == nil && cluster.Load() != nil {
			return cluster.Load()
		}
		return r.client
	}
	return &Store{Locks: locks, SharesRoundTrips: true, MaxTTL: r.maxTTL, Redis: []func(context.Context) redis.UniversalClient{client}, Close: func() {
		closeBriefly(r.client)
		if c := cluster.Load(); c != nil {
			_ = c.Close()
		}
	}}
}

// connectLimit is longer behind Sentinel. go-redis first waits for all Sentinels, so a frozen one uses up a whole dial.
func (r *redisServer) connectLimit() time.Duration {
	if r.address.Query.Has("master_name") {
		return 3 * ConnectWithin
	}
	return ConnectWithin
}

// serverMode uses HELLO, which no ACL can deny. The mode is empty for a proxy without that command.
func serverMode(node *redis.Client, limit time.Duration) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	hello := redis.NewMapStringInterfaceCmd(ctx, "hello")
	err := node.Process(ctx, hello)
	if _, answered := errors.AsType[redis.Error](err); answered {
		err = node.Ping(ctx).Err()
	}
	mode, _ := hello.Val()["mode"].(string)
	return mode, err
}

func clusterOptions(o *redis.Options) *redis.ClusterOptions {
	return &redis.ClusterOptions{
		Addrs: []string{o.Addr}, Username: o.Username, Password: o.Password, TLSConfig: o.TLSConfig,
		Protocol: o.Protocol, ClientName: o.ClientName,
		DialTimeout: o.DialTimeout, ReadTimeout: o.ReadTimeout, WriteTimeout: o.WriteTimeout,
		MinRetryBackoff: o.MinRetryBackoff, MaxRetryBackoff: o.MaxRetryBackoff,
		PoolFIFO: o.PoolFIFO, PoolSize: o.PoolSize, PoolTimeout: o.PoolTimeout,
		MinIdleConns: o.MinIdleConns, MaxIdleConns: o.MaxIdleConns, MaxActiveConns: o.MaxActiveConns,
		ConnMaxIdleTime: o.ConnMaxIdleTime, ConnMaxLifetime: o.ConnMaxLifetime,
	}
}
