package doctest_test

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// hashesIn returns the words of seven hexadecimal digits that are neither numbers nor all letters.
func hashesIn(text string) []string {
	return slices.DeleteFunc(regexp.MustCompile(`\b[0-9a-f]{7}\b`).FindAllString(text, -1), func(word string) bool {
		return !strings.ContainsAny(word, "abcdef") || !strings.ContainsAny(word, "0123456789")
	})
}

func TestOnlyUpgradingAndTheChangelogNameCommits(t *testing.T) {
	pages := readPages(t)
	require.NotEmpty(t, hashesIn(pages["CHANGELOG.md"]))
	for page, text := range pages {
		if page != "CHANGELOG.md" && page != "docs/upgrading.md" {
			assert.Empty(t, hashesIn(text), page)
		}
	}
}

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
