// Package grpcretry sets up the retry interceptor of go-grpc-middleware for a server with grpcguard.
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
		retry.WithRetriable(func(err error) bool {
			for _, detail := range status.Convert(err).Details() {
				if _, didNotRun := detail.(*errdetails.RetryInfo); didNotRun {
					return true
				}
			}
			return false
		}),
	)
}
