package citest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEveryTimingPackageStaysOutOfAPlainGoTest(t *testing.T) {
	const timingTests = "*/timing/*_test.go"
	isGuarded := map[string]bool{}
	for _, file := range gitFiles(t, "grep", "-lF", "tier.RunTiming(m)", "--", timingTests) {
		isGuarded[filepath.Dir(file)] = true
	}
	for _, file := range gitFiles(t, "ls-files", timingTests) {
		assert.True(t, isGuarded[filepath.Dir(file)], "the TestMain for %s must call tier.RunTiming", file)
	}
}

const timingPackage = `package timing

import (
	"testing"

	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func TestMain(m *testing.M) { tier.RunTiming(m) }

func TestShort(t *testing.T) {}

func TestLong(t *testing.T) { tier.ReleaseOnly(t, "it is long") }

func BenchmarkAny(b *testing.B) {}
`

// The runs share the cache of go test, in which the first one must leave nothing for the second.
func TestATimingPackageNeedsTheVariableForItsTestsButNotForItsBenchmarks(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		"go.mod":         {Data: []byte("module github.com/holdfast-go/holdfast\ngo 1.27\n")},
		"timing_test.go": {Data: []byte(timingPackage)},
	}))
	require.NoError(t, os.CopyFS(dir+"/internal/testenv", os.DirFS(realRepository(t)+"/internal/testenv")))
	goTest := func(env []string, args ...string) string {
		cmd := exec.CommandContext(t.Context(), "go", append([]string{"test", "-C", dir, "-v", "."}, args...)...)
		cmd.Env = append(append(cmd.Environ(), "GOWORK=off"), env...)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}

	plain := goTest(nil)
	assert.Contains(t, plain, "[no tests to run]")
	assert.Contains(t, plain, longTier, "it says how to run them")

	assert.Regexp(t, "(?s)PASS: TestShort.*PASS: TestLong", goTest([]string{longTier}))
	assert.Regexp(t, "(?s)PASS: TestShort.*SKIP: TestLong", goTest([]string{longTier}, "-short"))

	benchmarks := goTest(nil, "-bench=.", "-benchtime=1x")
	assert.Contains(t, benchmarks, "ns/op")
	assert.NotContains(t, benchmarks, "TestShort")
}
