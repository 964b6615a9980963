package etcdstore

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// loginHeadStart lets a login take its turn first. etcd needs about 50 ms to check a password.
const loginHeadStart = time.Millisecond

// shiftingTurns wraps a function that opens a stream, and is called again if a member refuses the stream.
//
// With a password, the client logs in before each stream. It takes turns among the members, so with two of them the one that
// accepts logins would never get the stream. From the second call on, another request therefore takes a turn during the login.
func shiftingTurns[T any](c *clientv3.Client, open func(context.Context) (T, error)) func(context.Context) (T, error) {
	if c.Username == "" {
		return open
	}
	wasRefused := false
	return func(ctx context.Context) (T, error) {
		if wasRefused {
			defer time.AfterFunc(loginHeadStart, func() { _, _ = askStatus(ctx, c) }).Stop()
		}
		wasRefused = true
		return open(ctx)
	}
}
