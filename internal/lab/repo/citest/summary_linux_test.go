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

// failingMake stands in for make. Its target check fails as go test does, but only if a missing
// server would fail a test.
const failingMake = `#!/bin/sh
[ "$1" = check ] && [ -n "$HOLDFAST_TEST_STRICT" ] || exit 0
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

func TestAFailedRunEndsWithTheNamesOfItsFailedSteps(t *testing.T) {
	dir := standInRepository(t)
	useRealFiles(t, dir, "Makefile", ".ci/run", ".ci/test.sh")
	require.NoError(t, os.Remove(dir+"/bin/make"))
	for fails, want := range map[string]string{
		"-parallel 8":     "^failed steps: test$",
		"golangci-lint":   "^failed steps: lint$",
		"-race":           "^failed steps: core frameworks$",
		"standin in root": "^failed steps: test core$",
		none:              `^make test and make check: 2 passed, 0 failed in \d+ s$`,
	} {
		out, _ := runWithStandIns(t, dir, fails, "bash", dir+"/.ci/run")
		assert.Regexp(t, want, lastLine(out), out)
	}
}

func TestMakeTestEndsWithTheNamesOfTheFailedTests(t *testing.T) {
	files := fstest.MapFS{
		"go.mod": {Data: []byte("module standin\n")},
		// The later timeout replaces that of the script.
		"bin/go": {Data: []byte("#!/bin/sh\nPATH=${PATH#*:}\n[ $1 != test ] || set -- \"$@\" -timeout 5s\nexec go \"$@\"\n"), Mode: 0o700},
	}
	for name, body := range map[string]string{
		"Fails": `t.Error("got 3")`, "Hangs": "select {}", "Panics": `panic("boom")`, "Passes": "", "Typo": "undefined()",
	} {
		source := "package p\nimport \"testing\"\nfunc Test" + name + "(t *testing.T) { " + body + " }\n"
		files[strings.ToLower(name)+"/p_test.go"] = &fstest.MapFile{Data: []byte(source)}
	}
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, files))
	require.NoError(t, os.CopyFS(dir+"/.ci", os.DirFS("../../../../.ci")))
	require.NoError(t, os.Truncate(dir+"/.ci/setup", 0))
	cmd := exec.CommandContext(t.Context(), "bash", dir+"/.ci/test.sh")
	cmd.Env = append(cmd.Environ(), "GOWORK=off", "PATH="+dir+"/bin:"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	require.Error(t, err)

	_, summary, _ := strings.Cut(string(out), "=== failed tests\n")
	for _, want := range []string{"TestFails", "TestHangs", "TestPanics", "standin/typo [build failed]", "1 passed, 4 failed"} {
		assert.Contains(t, summary, want, "%s", out)
	}
	assert.NotContains(t, strings.ToLower(summary), "passes")
	assert.NotContains(t, summary, "goroutine")
}

const raceReport = `WARNING: DATA RACE
Write at 0x00c000012345 by goroutine 8:
  example.(*Sum).Add()
      /src/sum.go:8 +0x44
`

func TestTheEndOfTheOutputSaysWhereADataRaceIs(t *testing.T) {
	dir := standInRepository(t)
	useRealFiles(t, dir, ".ci/run")
	require.NoError(t, os.WriteFile(dir+"/bin/make", []byte("#!/bin/sh\necho '"+raceReport+"'\nexit 2\n"), 0o700))
	out, _ := runWithStandIns(t, dir, "no call, because make fails by itself", "bash", dir+"/.ci/run")
	assert.Regexp(t, `(?s)=== failures\n.*sum\.go:8`, out)
}
