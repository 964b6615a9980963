package doctest_test

import (
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Readers copy these examples, and the shortest program is the safe one.
func TestNoExampleThatPaysUnderALockedRouteNeedsRunToCompletion(t *testing.T) {
	enterRoot(t)
	mountsLock := regexp.MustCompile(`\b(http|gin|echo4?|grpc)guard\.New\(`)
	pays := regexp.MustCompile(`(?i)/pay`)
	found := 0
	for page, text := range readPages(t) {
		for _, block := range codeBlock.FindAllString(text, -1) {
			if mountsLock.MatchString(block) && pays.MatchString(block) {
				found++
				assert.NotContains(t, block, "guard.RunToCompletion(", page)
			}
		}
	}
	assert.NotZero(t, found)
}

// Readers can skip what is not meant for them only if the overview sorts every name.
func TestTheOverviewOfGuardListsEveryFunctionAndType(t *testing.T) {
	enterRoot(t)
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
