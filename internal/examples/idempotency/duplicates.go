package idempotency

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"

	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// SameRequest returns a key that names a lock by caller and the header Idempotency-Key. With that lock before
// Idempotent, a duplicate waits for the first request and gets its response, instead of 409 at once.
//
// The price is that the handler now runs under a lock. Idempotent alone lets it finish during an outage of the
// store. This lock is lost if the outage outlasts its lease, which cancels the handler, and its client gets 500
// with the code "lost". Replays take the lock too, so they are answered one after the other.
func SameRequest(caller httpguard.Key) httpguard.Key {
	callerAndKey := httpguard.Join(caller, httpguard.Header("Idempotency-Key"))
	return func(r *http.Request) ([]string, error) {
		parts, err := callerAndKey(r)
		if err != nil {
			return nil, httpguard.ErrSkip // Idempotent refuses such a request, or lets it pass.
		}
		// The hash keeps a long key within the limit of a name, and a credential out of logs and traces.
		hash := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
		return []string{hex.EncodeToString(hash[:])}, nil
	}
}
