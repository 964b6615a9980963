// Package grpcretry sets up the retry interceptor of go-grpc-middleware for a server with grpcguard.
//
// Unlike gRPC's own retry policy, that interceptor ignores the server's pushback, and a list of codes would make it repeat
// handlers that have run. Leave out its WithPerRetryTimeout too, which repeats every call that has timed out.
package grpcretry

import (
	"time"

	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/retry"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// Interceptor sends a call up to three times, as long as the server says that it did not run.
func Interceptor() grpc.UnaryClientInterceptor {
	return retry.UnaryClientInterceptor(
		retry.WithMax(3),
		retry.WithBackoff(retry.BackoffLinearWithJitter(time.Second, 0.2)),
		retry.WithRetriable(didNotRun),
	)
}

// didNotRun needs both details, because a handler may pass on the RetryInfo of another service.
func didNotRun(err error) bool {
	var ofLock, mayRetry bool
	for _, detail := range status.Convert(err).Details() {
		switch detail := detail.(type) {
		case *errdetails.ErrorInfo:
			ofLock = detail.GetDomain() == "github.com/holdfast-go/holdfast"
		case *errdetails.RetryInfo:
			mayRetry = true
		}
	}
	return ofLock && mayRetry
}
