package lane

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCanonicalGivesAnAddressOneSpelling(t *testing.T) {
	for addr, want := range map[string]string{
		"10.0.0.1:6379":          "10.0.0.1:6379",
		"::ffff:10.0.0.1:6379":   "10.0.0.1:6379",
		"[::ffff:10.0.0.1]:6379": "10.0.0.1:6379",
		"fd00::1:6379":           "[fd00::1]:6379",
		"[FD00:0::1]:6379":       "[fd00::1]:6379",
		"Redis-0.example:6379":   "redis-0.example:6379",
		"":                       "",
	} {
		assert.Equal(t, want, Canonical(addr), addr)
	}
}
