// Package citest_test runs the scripts of .ci on a stand-in module.
package citest_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// standIn counts its runs in a file, and misbehaves in the first BAD_RUNS of them.
const standIn = `package standin

import (
	"os"
	"strconv"
	"strings"
	"testing"
)

var does string

func TestMain(m *testing.M) {
	runs, _ := os.ReadFile("runs")
	os.WriteFile("runs", append(runs, '.'), 0o600)
	if bad, _ := strconv.Atoi(os.Getenv("BAD_RUNS")); len(runs) < bad {
		does = os.Getenv("DOES")
	}
	m.Run()
}

func TestHolders(t *testing.T) {
	if strings.Contains(does, "fail") {
		t.Error("expected: 1, actual: 2")
	}
}

func TestRuntime(t *testing.T) {
	if strings.Contains(does, "race") {
		println("WARNING: DATA RACE")
	}
	if strings.Contains(does, "crash") {
		println("ThreadSanitizer: CHECK failed: tsan_rtl.cpp")
	}
	if strings.Contains(does, "exit") {
		os.Exit(66)
	}
}
`

func TestOnlyACrashOfTheRaceDetectorIsRunAgain(t *testing.T) {
	const (
		makeTest = "bash .ci/test.sh"
		// The stand-in imitates the race detector, so it needs no C compiler.
		raceStep = "set -euo pipefail; . .ci/lib.sh; test_race standin -race=false"
	)
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(dir, ".ci"), os.DirFS("../../../../.ci")))
	for name, text := range map[string]string{"go.mod": "module standin\n", "standin_test.go": standIn, ".ci/setup": ""} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	for _, tc := range []struct {
		name, script, does string
		badRuns, wantRuns  int
		green              bool
	}{
		{"no failure", makeTest, "", 0, 1, true},
		{"a second holder seen once", makeTest, "fail", 1, 1, false},
		{"a second holder seen once under the race detector", raceStep, "fail", 1, 1, false},
		{"a crash of the detector", raceStep, "crash exit", 1, 2, true},
		{"a crash in every run", raceStep, "crash exit", 9, 3, false},
		{"a failure before a crash", raceStep, "fail crash exit", 1, 1, false},
		{"a data race before a crash", raceStep, "race crash exit", 1, 1, false},
		{"an unexplained exit", raceStep, "exit", 1, 1, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			counter := filepath.Join(dir, "runs")
			require.NoError(t, os.RemoveAll(counter))
			cmd := exec.CommandContext(t.Context(), "bash", "-c", tc.script)
			cmd.Dir = dir
			cmd.Env = append(cmd.Environ(), "GOWORK=off", "DOES="+tc.does, fmt.Sprint("BAD_RUNS=", tc.badRuns))
			out, err := cmd.CombinedOutput()
			assert.Equal(t, tc.green, err == nil, "%v\n%s", err, out)
			runs, err := os.ReadFile(counter)
			require.NoError(t, err, "%s", out)
			assert.Len(t, runs, tc.wantRuns, "%s", out)
		})
	}
}
