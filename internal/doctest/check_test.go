package doctest_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The tests of internal/examples/service show what these lines do for an unfit store and in an outage.
func TestEachPrintedServiceChecksItsStoreInTheSameWay(t *testing.T) {
	enterRoot(t)
	const check = `if err := locks\.Check\(.*\); retry\.IsPermanent\(err\) \{\s+(return err|log\.Fatal\(err\)) .*\s+\} else if err != nil \{\s+log\.Print\(err\)`
	for _, file := range []string{
		"docs/getting-started.md", "internal/examples/service/main.go", "internal/examples/ginservice/main.go", "internal/examples/leader/main.go",
	} {
		program, err := os.ReadFile(file)
		require.NoError(t, err)
		assert.Regexp(t, check, string(program), file)
	}
}
