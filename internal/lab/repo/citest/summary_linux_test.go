package citest_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// failingMake stands in for make. Its target check fails as go test does.
const failingMake = `#!/bin/sh
[ "$1" = check ] || exit 0
cat <<END
--- FAIL: TestSum (0.00s)
    sum_test.go:7: got 3, want 4
FAIL
FAIL	example/sum	0.1s
ok  	example/other	0.1s
    an indented line of another step
END
exit 2
`

// A failure that is rare cannot be traced from the name of its test alone.
func TestTheEndOfTheOutputSaysWhyATestFailed(t *testing.T) {
	script, err := os.ReadFile("../../../../.ci/run")
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		".ci/run": {Data: script}, ".ci/setup": {}, "bin/make": {Data: []byte(failingMake), Mode: 0o700},
	}))
	cmd := exec.CommandContext(t.Context(), "bash", dir+"/.ci/run")
	cmd.Env = append(cmd.Environ(), "PATH="+dir+"/bin:"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	require.Error(t, err)

	_, summary, _ := strings.Cut(string(out), "=== failures\n")
	summary, _, _ = strings.Cut(summary, "make test and make check: 1 passed, 1 failed")
	assert.Equal(t, "--- FAIL: TestSum (0.00s)\n    sum_test.go:7: got 3, want 4\nFAIL\texample/sum\t0.1s\n", summary)
}
