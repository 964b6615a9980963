// Package connectlock runs handlers of connect-go under a lock.
package connectlock

import (
	"context"
	"errors"

	"connectrpc.com/connect"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/middleware/grpcguard"
)

// Value is guard.Value for a handler. Errors of locks and fences get an RPC code, details and a
// message that names neither the lock nor its holder. Other errors of fn are returned unchanged.
//
// Call it once, around all of the handler's work, because a refusal tells the client that the call did not run. Take
// further locks inside fn with guard.Do. Validate the key first, and limit the wait with name.Wait, which has no default.
// Inside another lock Value answers internal in place of a refusal, and so it does under httpguard.Track once the request
// has held a lock.
//
// Give name guard.RunToCompletion if fn pays or orders, so that a client which hangs up does not cut it short.
func Value[T any](ctx context.Context, name guard.Name, fn func(context.Context) (*T, error)) (*T, error) {
	ran := false
	response, err := guard.Value(ctx, name, func(ctx context.Context) (*T, error) {
		ran = true
		return fn(ctx)
	})
	st, ok := grpcguard.StatusContext(ctx, withStatus(err), ran)
	if !ok {
		return response, err
	}
	failure := connect.NewError(connect.Code(st.Code()), errors.New(st.Message()))
	for _, message := range st.Proto().GetDetails() {
		if detail, err := connect.NewErrorDetail(message); err == nil {
			failure.AddDetail(detail)
		}
	}
	return nil, failure
}

// withStatus shows grpcguard the details of each connect.Error in err. They may say that another service was refused its
// lock, and the client must not take that for the answer to its own call.
func withStatus(err error) error {
	st := &statuspb.Status{}
	var failure *connect.Error
	for rest := err; errors.As(rest, &failure); rest = failure.Unwrap() {
		st.Code = int32(failure.Code())
		for _, detail := range failure.Details() {
			st.Details = append(st.Details, &anypb.Any{TypeUrl: "type.googleapis.com/" + detail.Type(), Value: detail.Bytes()})
		}
	}
	return errors.Join(err, status.ErrorProto(st))
}
