package mutate_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/lab/mutate"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// The mutants run only before a release, so this test keeps them up to date on each push.
func TestEveryMutantApplies(t *testing.T) {
	all, err := mutate.All()
	require.NoError(t, err)
	root, err := mutate.Root(t.Context())
	require.NoError(t, err)
	var controls []string
	for _, m := range all {
		_, err := m.Overlay(root, t.TempDir())
		assert.NoError(t, err)
		if len(m.Test) == 0 {
			controls = append(controls, m.Name)
		} else {
			pattern, _, _ := strings.Cut(m.Test[slices.Index(m.Test, "-run")+1], "/")
			tests := testsIn(t, filepath.Join(root, m.Test[0]))
			assert.True(t, slices.ContainsFunc(tests, regexp.MustCompile(pattern).MatchString), "%s names no test that exists", m.Name)
		}
	}
	assert.Equal(t, []string{"elapsed-ignored", "grace-off", "naive-max", "version-unchecked", "write-back-unconditional"},
		controls, "only the control group of the fault suite may lack a test")
}

func testsIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	require.NoError(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, found := range regexp.MustCompile(`(?m)^func (Test\w+)`).FindAllStringSubmatch(string(text), -1) {
			names = append(names, found[1])
		}
	}
	return names
}

func TestMalformedMutantsAreRefused(t *testing.T) {
	const good = "name: a\nrule: r\nfile: f\n- x\n"
	for text, want := range map[string]string{
		good + "\n" + good:        "two mutants are named a",
		good + "name: b\n":        `unexpected line "name: b"`,
		good + "+y\n":             `unexpected line "+y"`,
		"name: a\nrule: r\n- x\n": `unexpected line "- x"`,
		"name: a\nrule: r\n":      "missing name, rule or file",
	} {
		_, err := mutate.Parse(text)
		assert.ErrorContains(t, err, want)
	}
}

const (
	standIn = `package standin

import _ "embed"

//go:embed script.txt
var script string

func sum(a, b int) int { return a + b }
`
	standInTest = `package standin

import ("os"; "testing")

func TestSum(t *testing.T) {
	if sum(1, 2) != 3 || script != "one two" {
		t.Fail()
	}
}
func TestLong(t *testing.T) {
	if os.Getenv("HOLDFAST_TEST_LONG") == "1" {
		TestSum(t)
	}
}
func TestFails(t *testing.T) { t.Fail() }
func TestSkips(t *testing.T) { t.Skip() }
func TestSome(t *testing.T)  { t.Run("a", func(*testing.T) {}) }
`
)

func TestOnlyATestThatBeginsToFailNoticesAMutant(t *testing.T) {
	t.Setenv(tier.EnvLong, "")
	root := t.TempDir()
	require.NoError(t, os.CopyFS(root, fstest.MapFS{
		"go.mod": {Data: []byte("module standin\ngo 1.27\n")}, "script.txt": {Data: []byte("one two")},
		"a.go": {Data: []byte(standIn)}, "a_test.go": {Data: []byte(standInTest)},
	}))
	const broken = "a.go\n- a + b\n+ a - b"
	runner := mutate.Runner{Root: root}
	for _, tc := range []struct{ name, run, edits, want string }{
		{"code", "TestSum", broken, ""},
		{"a test of the long tier", "TestLong", broken, ""},
		{"an embedded file", "TestSum", "script.txt\n- one", ""},
		{"edits that cancel out", "TestSum", broken + "\nfile: a.go\n- a - b\n+ b + a", "NOT NOTICED"},
		{"a syntax error", "TestSum", "a.go\n- a + b\n+ a +", "DOES NOT COMPILE"},
		{"an endless loop", "TestSum", "a.go\n- return a + b\n+ for {}", "DOES NOT END"},
		{"missing text", "TestSum", "a.go\n- a * b", "DOES NOT APPLY"},
		{"ambiguous text", "TestSum", "a.go\n- int", "DOES NOT APPLY"},
		{"a failing test", "TestFails", broken, "DOES NOT PASS UNBROKEN"},
		{"a skipped test", "TestSkips", broken, "DOES NOT PASS UNBROKEN"},
		{"a missing test", "TestNone", broken, "DOES NOT PASS UNBROKEN"},
		{"a missing subtest", "TestSome/b", broken, "DOES NOT PASS UNBROKEN"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			all, err := mutate.Parse("name: m\nrule: r\ntest: . -run " + tc.run + "\nfile: " + tc.edits)
			require.NoError(t, err)
			runner.Limit = time.Minute
			if tc.want == "DOES NOT END" { // Its test has passed unbroken before, so only the mutant runs.
				runner.Limit = time.Second
			}
			if err := runner.Try(t.Context(), all[0]); tc.want == "" {
				assert.NoError(t, err)
			} else {
				assert.ErrorContains(t, err, tc.want)
			}
		})
	}
	text, err := os.ReadFile(filepath.Join(root, "a.go"))
	require.NoError(t, err)
	assert.Equal(t, standIn, string(text), "the tree must stay as it was")
}
