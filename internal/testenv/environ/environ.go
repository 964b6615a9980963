// Package environ reads the variables that control tests, and keeps a developer's other settings
// away from the code under test.
package environ

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Enabled reports whether a variable is 1 or true. It panics if the value is no boolean, so that a
// typo cannot leave tests out.
func Enabled(name string) bool {
	value := cmp.Or(os.Getenv(name), "0")
	enabled, err := strconv.ParseBool(value)
	if err != nil {
		panic(fmt.Sprintf("%s must be 1 or 0, not %q", name, value))
	}
	return enabled
}

// Unset removes the variables whose names have one of the prefixes, except those that control
// tests. It is for TestMain.
func Unset(prefixes ...string) {
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
		controlsTests := hasPrefix("HOLDFAST_TEST_") || name == "HOLDFAST_REDIS_SERVER"
		if slices.ContainsFunc(prefixes, hasPrefix) && !controlsTests {
			_ = os.Unsetenv(name) // It fails only for an invalid name.
		}
	}
}

// UnsetStores is [Unset] for the variables from which the command takes the settings of a store.
func UnsetStores() { Unset("HOLDFAST_", "REDISCLI_", "VALKEYCLI_", "PG", "MYSQL_", "ETCDCTL_") }
