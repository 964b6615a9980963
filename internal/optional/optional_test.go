package optional_test

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAllHasEveryInterface(t *testing.T) {
	source, err := os.ReadFile("optional.go")
	require.NoError(t, err)
	bodies := map[string]string{}
	for _, match := range regexp.MustCompile(`type (\w+) interface \{([^}]*)\}`).FindAllStringSubmatch(string(source), -1) {
		bodies[match[1]] = match[2]
	}
	embedded := strings.Fields(bodies["All"])
	require.NotEmpty(t, embedded)
	for name := range bodies {
		assert.Contains(t, append(embedded, "All"), name)
	}
}

// The wrappers would not know of such a method.
func TestNoOptionalMethodIsLookedUpByAnInterfaceOfItsCaller(t *testing.T) {
	local, repository := regexp.MustCompile(`\bAs\[(interface ?\{|[a-z]\w*\])`), os.DirFS("../..")
	for _, folder := range []string{"guard", "middleware", "internal/command"} {
		require.NoError(t, fs.WalkDir(repository, folder, func(path string, _ fs.DirEntry, err error) error {
			isShipped := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
			if err != nil || !isShipped {
				return err
			}
			source, err := fs.ReadFile(repository, path)
			assert.Empty(t, local.FindString(string(source)), "%s: add the interface to package optional", path)
			return err
		}))
	}
}
