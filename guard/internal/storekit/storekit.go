// Package storekit holds the rules of the [guard.Store] contract that are the same for every store: what an
// error says about its request, the time limit, panics of the user's client, and the check of a request.
// Each store keeps its own table of server errors.
//
// etcdstore is a module of its own, and its releases have to build with every later main module. Whatever
// it uses of this package is frozen from its next release on, although the API check does not see internal
// packages. So keep this package small.
package storekit

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// CallLimit is how long a call may take if its caller sets no limit.
const CallLimit = 10 * time.Second

// ErrSilent reports that [CallLimit] has passed.
var ErrSilent = errors.New("no answer within 10s")

// Limit returns a context that ends after [CallLimit], with the cause [ErrSilent].
func Limit(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, CallLimit, ErrSilent)
}

// Await runs call on a goroutine of its own, for a client that does not return when ctx ends. It returns
// the error of call, its panic as an error, or ctx's cause. After an error call may still be running, so
// the caller must not read what it sets.
func Await(ctx context.Context, call func() error) error {
	done := make(chan error, 1)
	go func() { done <- Call("the client panicked", call) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Validate refuses a request that no store would accept.
func Validate(r guard.Request) error {
	if r.Name == "" || r.Owner == "" || r.TTL < time.Millisecond {
		return fmt.Errorf("%w: a request needs a name, an owner and a TTL", guard.ErrInvalid)
	}
	return nil
}
