// Package gatewaymux sets up grpc-gateway, in a binary of its own, in front of a server with grpcguard.
//
// Register the service with RegisterXHandlerFromEndpoint, so that its calls pass the interceptors. A refusal then has
// its RetryInfo in the body, and no Retry-After. A method that reads a fencing token must authenticate its callers in any
// case, since a gateway may also pass on Grpc-Metadata-Fencing-Token.
package gatewaymux

import (
	"net/http"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	_ "google.golang.org/genproto/googleapis/rpc/errdetails" // Without these types, every refusal becomes a 500.
)

// New returns a mux that passes on two headers: the one for grpcguard.Presented, and the key of a grpcguard.Metadata
// rule. Pass the token on only behind authentication, because an invented one locks out every real holder.
func New() *runtime.ServeMux {
	return runtime.NewServeMux(runtime.WithIncomingHeaderMatcher(func(header string) (string, bool) {
		switch http.CanonicalHeaderKey(header) {
		case "Fencing-Token", "Tenant":
			return header, true
		}
		return runtime.DefaultHeaderMatcher(header)
	}))
}
