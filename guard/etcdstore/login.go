package etcdstore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/leader"
)

const loginPause = 100 * time.Millisecond

// firstLogin carries out the login of clientv3.New. By itself the client would give up after an election, and would wait
// out wrong TLS settings without naming them. Later logins are a part of the store's requests, and are repeated with those.
type firstLogin struct {
	endpoints []string
	mismatch  mismatch
	hasBegun  atomic.Bool
}

func (l *firstLogin) intercept(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if method != etcdserverpb.Auth_Authenticate_FullMethodName || l.hasBegun.Swap(true) {
		return invoke(ctx, method, request, reply, conn, opts...)
	}
	opts = append(slices.Clip(opts), grpc.WaitForReady(false)) // gRPC then says why it has no connection.
	reason := "no answer"
	for ctx.Err() == nil {
		_, err := leader.Seek(ctx, func(ctx context.Context) (any, error) {
			return reply, invoke(ctx, method, request, reply, conn, opts...)
		})
		if status.Code(err) == codes.DeadlineExceeded {
			break
		}
		if status.Code(err) != codes.Unavailable {
			return err
		}
		reason = status.Convert(err).Message()
		if conn.GetState() == connectivity.TransientFailure {
			down := neverConnected(ctx, reason, l.endpoints, &l.mismatch)
			if down.permanent {
				return down
			}
			reason = down.Error()
		}
		select {
		case <-time.After(loginPause):
		case <-ctx.Done():
		}
	}
	// The client would drop the reason from an error of gRPC.
	return fmt.Errorf("no login: %w: %s", cmp.Or(ctx.Err(), context.DeadlineExceeded), reason)
}
