package mutate_test

import (
	"os"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/lab/mutate"
)

// The README says that a build error does not count. Some tests build the program that they run.
func TestABuildErrorInAProgramThatTheTestBuildsDoesNotCount(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.CopyFS(root, fstest.MapFS{
		"go.mod":      {Data: []byte("module standin\ngo 1.27\n")},
		"cmd/main.go": {Data: []byte("package main\n\nfunc main() { println(1 + 2) }\n")},
		"a_test.go": {Data: []byte(`package standin

import ("os/exec"; "testing")

func TestProgram(t *testing.T) {
	if out, err := exec.Command("go", "run", "./cmd").CombinedOutput(); err != nil {
		t.Fatalf("%s", out)
	}
}
`)},
	}))
	all, err := mutate.Parse("name: m\nrule: r\ntest: . -run TestProgram\nfile: cmd/main.go\n- 1 + 2\n+ 1 +")
	require.NoError(t, err)
	runner := mutate.Runner{Root: root, Limit: time.Minute}
	require.ErrorContains(t, runner.Try(t.Context(), all[0]), "DOES NOT COMPILE")
}
