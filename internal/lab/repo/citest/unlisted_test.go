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

const failingTest = "package p\n\nimport \"testing\"\n\nfunc TestFails(t *testing.T) { t.Fail() }\n"

// scriptsOver returns a repository with the real scripts, the real go command and these files.
func scriptsOver(t *testing.T, files map[string]string) string {
	t.Helper()
	tree := fstest.MapFS{"go.mod": {Data: []byte("module standin\n")}, ".ci/setup": {}, "nested/go.mod": {Data: []byte("module nested\n")}}
	for _, name := range []string{".ci/check.sh", ".ci/step.sh", ".ci/lib.sh", ".ci/test.sh"} {
		script, err := os.ReadFile("../../../../" + name)
		require.NoError(t, err)
		tree[name] = &fstest.MapFile{Data: script}
	}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, tree))
	return dir
}

func TestAStepFailsIfItsPackagesCannotBeListed(t *testing.T) {
	dir := scriptsOver(t, map[string]string{
		"a/a_test.go": failingTest, "timing/a_test.go": failingTest,
		"b/new_test.go": "", // go list then fails, and prints no package at all.
	})
	for _, args := range [][]string{{"test.sh"}, {"check.sh", "race:."}, {"check.sh", "timing"}, {"check.sh", "timing:."}, {"check.sh", "core"}} {
		args[0] = filepath.Join(dir, ".ci", args[0])
		out, err := exec.CommandContext(t.Context(), "bash", args...).CombinedOutput()
		assert.Error(t, err, "%s", out)
	}
}

func TestAStoreWhoseContractWasRenamedFailsTheCheck(t *testing.T) {
	const passingContract = "package p\n\nimport \"testing\"\n\nfunc TestContract(*testing.T) {}\n"
	dir := scriptsOver(t, map[string]string{
		"internal/lab/stores/pgstore/a_test.go": strings.Replace(passingContract, "Contract", "Renamed", 1),
		"guard/etcdstore/a_test.go":             passingContract,
		"guard/zkstore/a_test.go":               passingContract,
	})
	out, err := exec.CommandContext(t.Context(), "bash", dir+"/.ci/check.sh", "contracts").CombinedOutput()
	require.Error(t, err, "%s", out)
	assert.Contains(t, string(out), "pgstore has no test that matches")
	assert.Equal(t, 1, strings.Count(string(out), "FAIL"), "%s", out)
}

// The README of the lab says that make release finds new directories by itself.
func TestANewModuleInTheLabIsListedOnce(t *testing.T) {
	dir := scriptsOver(t, map[string]string{"internal/lab/go.mod": "module lab\n", "internal/lab/fresh/go.mod": "module fresh\n"})
	out, err := exec.CommandContext(t.Context(), "bash", dir+"/.ci/check.sh", "--list", "release").Output()
	require.NoError(t, err)
	assert.Equal(t, 1, strings.Count(string(out), "race:internal/lab/fresh\n"), "%s", out)
}

// The steps are the directories of the lab, so none would run a test that stands beside them.
func TestTheRootOfTheLabHasNoCode(t *testing.T) {
	files, err := filepath.Glob("../../*.go")
	require.NoError(t, err)
	assert.Empty(t, files)
}

// The step leaves out the packages named timing, so here it has nothing to test.
func TestARaceStepThatTestsNoPackageFails(t *testing.T) {
	dir := scriptsOver(t, map[string]string{"timing/a_test.go": failingTest})
	out, err := exec.CommandContext(t.Context(), "bash", dir+"/.ci/check.sh", "race:timing").CombinedOutput()
	require.Error(t, err, "%s", out)
	assert.Contains(t, string(out), "run with timing:timing")
}
