package citest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// dryGo stands in for the go command. Instead of testing, it prints a line for each package with
// its directory and the names of the flags.
const dryGo = `#!/bin/sh
[ "$1" = test ] || exec "$REAL_GO" "$@"
for argument; do
	case $argument in
	-*) flags="$flags $argument" ;;
	. | */*) packages="$packages $argument" ;;
	esac
done
exec "$REAL_GO" list -find -f "would test {{.Dir}}	$flags" $packages
`

// realRepository returns the root of this repository.
func realRepository(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("../../../..")
	require.NoError(t, err)
	return root
}

// dryRun returns the flags with which the steps of a tier would test each directory of this
// repository. It runs only the steps with one of the names.
func dryRun(t *testing.T, tier string, names ...string) map[string][]string {
	t.Helper()
	root, bin := realRepository(t), t.TempDir()
	realGo, err := exec.LookPath("go")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(bin, "go"), []byte(dryGo), 0o700))
	run := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), "bash", append([]string{root + "/.ci/check.sh"}, args...)...)
		cmd.Env = append(cmd.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "REAL_GO="+realGo)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	steps := slices.DeleteFunc(strings.Fields(run("--list", tier)), func(step string) bool {
		name, _, _ := strings.Cut(step, ":")
		return !slices.Contains(names, name)
	})
	require.NotEmpty(t, steps)
	tested := map[string][]string{}
	for line := range strings.Lines(run(steps...)) {
		if rest, ok := strings.CutPrefix(line, "would test "+root); ok {
			dir, flags, _ := strings.Cut(rest, "\t")
			tested[filepath.Join(".", dir)] = strings.Fields(flags)
		}
	}
	return tested
}

func TestAReleaseRunsEveryTest(t *testing.T) {
	tested := dryRun(t, "release", "race", "timing", "model", "simulations")
	// client-go has a step of its own, which goes through the Makefile.
	files, err := exec.CommandContext(t.Context(), "git", "-C", realRepository(t),
		"ls-files", "*_test.go", ":!*/testdata/*", ":!internal/lab/clientgo").Output()
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for file := range strings.FieldsSeq(string(files)) {
		flags := tested[filepath.Dir(file)]
		require.NotEmpty(t, flags, "no step runs %s", file)
		for _, selection := range []string{"-short", "-run", "-skip"} {
			require.NotContains(t, flags, selection, file)
		}
	}
}

func TestACommitTestsTheCoreEachStoreAndTheNewestRelease(t *testing.T) {
	tested := dryRun(t, "commit", "core", "contracts", "frameworks", "compat", "redlock")
	for _, dir := range []string{
		"guard", "guard/internal/renew", "guard/job", "guard/redisstore", "guard/redisstore/internal/lane", "guard/redlock",
		"middleware/httpguard", "middleware/ginguard", "middleware/echoguard", "middleware/echoguard/echo4guard",
		"middleware/grpcguard", "middleware/lockpage", "otelx", "internal/examples/routers",
	} {
		assert.Subset(t, tested[dir], []string{"-race", "-short"}, dir)
	}
	for _, dir := range []string{
		"internal/lab/stores/pgstore", "internal/lab/stores/mysqlstore", "internal/lab/stores/kubestore",
		"guard/etcdstore", "guard/zkstore", "guard/redlock/timing", "internal/lab/compat",
	} {
		assert.Contains(t, tested[dir], "-short", dir)
	}
}
