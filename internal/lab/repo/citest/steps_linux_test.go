package citest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// tool stands in for the programs that check.sh starts. It logs its call, and fails if that
// contains $FAILS.
const tool = `#!/bin/sh
[ "$1" = list ] && exec printf 'standin\nstandin/timing\n'
call="${0##*/} $* in ${PWD##*/}"
echo "$call" >>"$CALLS"
case $call in *"$FAILS"*) exit 255 ;; esac
`

func TestEveryStepRunsAndAnyFailureFailsTheCheck(t *testing.T) {
	const none = "no step"
	files := fstest.MapFS{"go.mod": {}, "nested/go.mod": {}, ".ci/setup": {}}
	for _, name := range []string{".ci/check.sh", ".ci/lib.sh"} {
		script, err := os.ReadFile("../../../../" + name)
		require.NoError(t, err)
		files[name] = &fstest.MapFile{Data: script}
	}
	standIn := &fstest.MapFile{Data: []byte(tool), Mode: 0o700}
	files["bin/go"], files["bin/gofmt"] = standIn, standIn
	steps := []string{"workflow.sh", "api.sh", "install.sh", "newest.sh", "servers.sh"}
	for _, name := range steps {
		files[".ci/"+name] = standIn
	}
	steps = append(steps, "gofmt", "mod tidy", "go vet", "golangci-lint", "./model/...", "mutate/run",
		"standin in root", "standin in nested", "timing in root", "timing in nested")
	dir := filepath.Join(t.TempDir(), "root")
	require.NoError(t, os.CopyFS(dir, files))

	for _, fails := range []string{none, "go vet", "mutate/run", "standin in nested", "timing in root"} {
		t.Run(fails, func(t *testing.T) {
			log := filepath.Join(t.TempDir(), "calls")
			cmd := exec.CommandContext(t.Context(), "bash", dir+"/.ci/check.sh")
			cmd.Env = append(cmd.Environ(), "PATH="+dir+"/bin:"+os.Getenv("PATH"), "CALLS="+log, "FAILS="+fails)
			out, err := cmd.CombinedOutput()
			assert.Equal(t, fails == none, err == nil, "%v\n%s", err, out)
			calls, err := os.ReadFile(log)
			require.NoError(t, err)
			for _, step := range steps {
				assert.Contains(t, string(calls), step)
			}
			_, after, _ := strings.Cut(string(calls), "timing in root\n")
			assert.Equal(t, 1, strings.Count(after, "\n"), "the timing packages run last, and alone:\n%s", calls)
		})
	}
}
