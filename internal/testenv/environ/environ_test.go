package environ_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/testenv/environ"
)

func TestOnlyTheSettingsOfStoresAreUnset(t *testing.T) {
	stays := map[string]bool{
		"HOLDFAST_STORE": false, "HOLDFAST_PREFIX": false, "REDISCLI_AUTH": false, "PGSSLMODE": false,
		"HOLDFAST_REDIS_SERVER": true, "HOLDFAST_TEST_LONG": true, "HOLDFAST_TEST_STRICT": true, "GPG_TTY": true,
	}
	for name := range stays {
		t.Setenv(name, "1")
	}
	environ.UnsetStores()
	for name, want := range stays {
		_, got := os.LookupEnv(name)
		assert.Equal(t, want, got, name)
	}
}
