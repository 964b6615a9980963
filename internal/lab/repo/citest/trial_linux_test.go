package citest_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The step leaves out the packages named timing, so here it has nothing to test.
func TestARaceStepThatTestsNoPackageFails(t *testing.T) {
	dir := scriptsOver(t, map[string]string{"timing/a_test.go": failingTest})
	out, err := exec.CommandContext(t.Context(), "bash", dir+"/.ci/check.sh", "race:timing").CombinedOutput()
	assert.Error(t, err, "%s", out)
}

func TestAMisspeltDirectoryIsRefusedBeforeAnyStepRuns(t *testing.T) {
	dir := standInRepository(t)
	for _, step := range []string{"race:gaurd", "timing:gaurd", "race"} {
		_, calls := check(t, dir, "no call, because none is made", "format", step)
		assert.Empty(t, calls, step)
	}
}

func TestAnArgumentThatWouldBeIgnoredIsRefused(t *testing.T) {
	dir := standInRepository(t)
	for _, args := range [][]string{{"release", "--list"}, {"core:guard"}} {
		_, calls := check(t, dir, "no call, because none is made", args...)
		assert.Empty(t, calls, args)
	}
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
