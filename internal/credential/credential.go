// Package credential keeps secrets out of the names of locks, which appear in spans, logs and lists.
package credential

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

var headers = []string{"authorization", "proxy-authorization", "cookie", "x-api-key"}

// IsHeader reports whether the HTTP header or gRPC metadata key called name carries a credential.
func IsHeader(name string) bool {
	const forwarded = "grpcgateway-" // grpc-gateway puts this before the standard headers that it passes on.
	return slices.Contains(headers, strings.TrimPrefix(strings.ToLower(name), forwarded))
}

// Hash returns the hexadecimal SHA-256 of value. Programs compute it too, so it must not change.
func Hash(value string) string {
	sum := sha256.Sum256([]byte(value))
	return hex.EncodeToString(sum[:])
}
