// Package connectlock runs handlers of connect-go under a lock.
package connectlock

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

// Value is guard.Value for a handler. Errors of locks and fences get an RPC code, details and a
// message that names neither the lock nor its holder. Other errors of fn are returned unchanged.
//
// Validate the key first, and limit the wait with name.Wait, since it has no default. Do not return another
// service's "aborted" from fn unchanged, or your client concludes that your handler did not run.
func Value[T any](ctx context.Context, name guard.Name, fn func(context.Context) (*T, error)) (*T, error) {
	ran := false
	response, err := guard.Value(ctx, name, func(ctx context.Context) (*T, error) {
		ran = true
		return fn(ctx)
	})
	status, ok := grpcguard.Status(err, ran)
	if !ok {
		return response, err
	}
	failure := connect.NewError(connect.Code(status.Code()), errors.New(status.Message()))
	for _, message := range status.Proto().GetDetails() {
		if detail, err := connect.NewErrorDetail(message); err == nil {
			failure.AddDetail(detail)
		}
	}
	return nil, failure
}
