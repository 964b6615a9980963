// Package leader gets requests past the members of an etcd cluster that have no leader or are learners.
//
// A member that is cut off from the others still answers the client's keep-alive. So it gets its share of the
// requests, and holds each for 7 s in the hope of a leader. If a request requires a leader, such a member refuses
// it before it does anything, so even a write may be sent again. The client takes turns among the members.
//
// If the refusals go on, no member has a leader. The request is then sent without the requirement, and its member
// carries it out as soon as the election is over. Polling would answer later, and load a cluster that is in trouble.
//
// A learner refuses requests at the same point. The client repeats a write after that only if it agrees with the server
// on the error's code, which changed in 3.6. The client never reopens a stream that a learner has refused.
//
// Source: newUnaryInterceptor, https://github.com/etcd-io/etcd/blob/main/server/etcdserver/api/v3rpc/interceptor.go
package leader

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"
)

const (
	// Concurrent requests take turns too, so each attempt may meet the same member. With one member
	// of three cut off, that happens twelve times in a row to one request in 500,000.
	maxRefusals = 12

	// A learner may be one of only two members, and a request cannot wait at it. Half a second passes before the last attempt.
	maxLearnerRefusals = 36

	// Twelve pauses add up to about 140 ms, in which a new client can connect to the other members.
	firstPause, longestPause = time.Millisecond, 16 * time.Millisecond
)

// Seek calls send until a voting member with a leader takes the request. After 12 refusals with [rpctypes.ErrNoLeader],
// any voting member will do. It repeats the request after no other error than that one and the refusal of a learner.
func Seek[T any](ctx context.Context, send func(context.Context) (T, error)) (T, error) {
	answer, err := sendUntilTaken(clientv3.WithRequireLeader(ctx), maxRefusals, refused, func(ctx context.Context) (T, error) {
		return PassLearners(ctx, send)
	})
	if refused(err) && ctx.Err() == nil {
		return PassLearners(ctx, send)
	}
	return answer, err
}

// Prefer is [Seek] for the requests about leases, which the client itself repeats after a refusal, by default 100 times.
func Prefer[T any](ctx context.Context, send func(context.Context) (T, error)) (T, error) {
	answer, err := PassLearners(clientv3.WithRequireLeader(ctx), send)
	if refused(err) {
		return PassLearners(ctx, send)
	}
	return answer, err
}

// PassLearners calls send until a member that is no learner answers, and at most 36 times.
func PassLearners[T any](ctx context.Context, send func(context.Context) (T, error)) (T, error) {
	return sendUntilTaken(ctx, maxLearnerRefusals, refusedByLearner, send)
}

// sendUntilTaken calls send at most limit times, and pauses after each refusal.
func sendUntilTaken[T any](ctx context.Context, limit int, isRefusal func(error) bool, send func(context.Context) (T, error)) (answer T, err error) {
	pause := firstPause
	for range limit {
		answer, err = send(ctx)
		if !isRefusal(err) {
			return answer, err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return answer, err
		}
		pause = min(2*pause, longestPause)
	}
	return answer, err
}

// Required reports whether the requests of ctx require a leader.
func Required(ctx context.Context) bool {
	md, _ := metadata.FromOutgoingContext(ctx)
	return len(md.Get(rpctypes.MetadataRequireLeaderKey)) > 0
}

// refused accepts the error of gRPC too, which an interceptor sees.
func refused(err error) bool {
	return errors.Is(err, rpctypes.ErrNoLeader) || errors.Is(err, rpctypes.ErrGRPCNoLeader)
}

// refusedByLearner goes by the error's text, since its code depends on the server's version.
func refusedByLearner(err error) bool {
	return err != nil && rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCNotSupportedForLearner)
}
