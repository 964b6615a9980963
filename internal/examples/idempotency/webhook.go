// Package idempotency has two recipes for httpguard.Idempotent, each in a file that can be copied alone. They are
// keys and options, so they also work with ginguard and echoguard.
package idempotency

import (
	"net/http"

	"github.com/holdfast-go/holdfast/middleware/httpguard"
)

// Webhook returns the caller for an Idempotent whose requests all come from sender, and have their id in header.
// It copies that id into the header Idempotency-Key, which Idempotent reads after it has asked for the caller.
//
// Verify the signature before Idempotent, or anybody could use up an id. To free an id, pass it and sender to
// httpguard.FreeKey.
func Webhook(sender, header string) httpguard.Key {
	deliveryID := httpguard.Header(header)
	return func(r *http.Request) ([]string, error) {
		id, err := deliveryID(r)
		if err != nil {
			return nil, err
		}
		r.Header.Set("Idempotency-Key", id[0])
		return []string{sender}, nil
	}
}

// RerunFailures lets a redelivery run the handler again if that has answered with 400 or above. By default
// Idempotent would replay the failure to each redelivery. A handler that fails must therefore leave no effects
// behind, for example by rolling back its transaction.
//
// It does not cover an unknown outcome, as after a crash, a panic, a lost lock or a handler that was cancelled before
// it answered. Redeliveries then get 500 with the code "lost" until the id is freed. So do those after a c.Error of gin,
// unless the middleware that answers for it comes after Idempotent.
func RerunFailures() httpguard.Option {
	return httpguard.FreeKeyIf(func(status int, _ http.Header) bool { return status >= http.StatusBadRequest })
}
