package etcdstore

import (
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// LimitConnect returns an option for clientv3.Config with which the client connects again soon after an outage.
// The client gives up an attempt after limit, or after a second if limit is less. It begins the next one within
// about a second. Without the option, gRPC waits 20 s for an address that is silent and pauses for up to two
// minutes, which costs holders their locks. [Open] adds the option with 6 s, unless the config has one.
//
// The limit includes the lookup in DNS and TLS, so the client never connects while those take longer. 6 s suit the
// default TTL, and leave a resolver the 5 s after which it turns to its second name server.
//
// Source: https://github.com/grpc/grpc/blob/master/doc/connection-backoff.md
func LimitConnect(limit time.Duration) grpc.DialOption {
	pauses := backoff.DefaultConfig
	pauses.BaseDelay, pauses.MaxDelay = 250*time.Millisecond, time.Second
	return grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: max(limit, time.Second), Backoff: pauses})
}
