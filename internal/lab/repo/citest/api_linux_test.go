package citest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheAPIMayLoseOnlyTheNamesThatAreListed(t *testing.T) {
	const (
		start  = "package p\n\n"
		kept   = "func Kept() {}\n\n"
		listed = "func Listed() {}\n\n"
	)
	dir := scriptsOver(t, map[string]string{
		"p/p.go":                           start + kept + listed,
		".ci/api/v1.txt":                   "- ./p.Listed: removed\n",
		"internal/lab/compat/releases.txt": "# The only release.\nv1\n",
	})
	useRealFiles(t, dir, ".ci/api.sh")
	// This repository has no other public module.
	require.NoError(t, os.WriteFile(filepath.Join(dir, ".ci/lib.sh"), []byte("pinned_modules=\n"), 0o600))
	bash := func(script string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", script)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	out, err := bash("git init && git add . && git tag v1 $(git -c user.name=test -c user.email=test@example.com commit-tree -m v1 $(git write-tree))")
	require.NoError(t, err, out)

	for name, c := range map[string]struct{ source, refusal string }{
		"a listed removal":        {source: kept},
		"an addition":             {source: kept + listed + "func Added() {}\n"},
		"another removal":         {source: listed, refusal: "./p.Kept: removed"},
		"a change of that name":   {source: kept + "func Listed(int) {}\n", refusal: "./p.Listed: changed"},
		"a name that is obsolete": {source: kept + "// Deprecated" + ": Use Kept.\n" + listed, refusal: "p/p.go:5:"},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, os.WriteFile(filepath.Join(dir, "p/p.go"), []byte(start+c.source), 0o600))
			out, err := bash("bash .ci/api.sh")
			assert.Equal(t, c.refusal == "", err == nil, out)
			assert.Contains(t, out, c.refusal)
		})
	}
}
