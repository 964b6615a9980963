package doctest_test

import (
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Readers can skip what is not meant for them only if the overview sorts every name.
func TestTheOverviewOfGuardListsEveryFunctionAndType(t *testing.T) {
	overview, err := os.ReadFile("guard/doc.go")
	require.NoError(t, err)
	index, err := exec.CommandContext(t.Context(), "go", "doc", "-short", "./guard").Output()
	require.NoError(t, err)
	names := regexp.MustCompile(`(?m)^ *(?:func|type) (\w+)`).FindAllStringSubmatch(string(index), -1)
	require.NotEmpty(t, names)
	for _, name := range names {
		assert.Contains(t, string(overview), "["+name[1]+"]")
	}
}
