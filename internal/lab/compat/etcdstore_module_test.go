package compat_test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// A user may upgrade the main module and keep an older etcdstore. That module imports internal
// packages of the main module, which the API check ignores. Its code needs their names, and
// go mod tidy also needs every package that its tests import.
func TestReleasedEtcdstoreBuildsAndTidiesWithTheCurrentMainModule(t *testing.T) {
	const etcdstore = module + "/guard/etcdstore"
	today, err := filepath.Abs(root)
	require.NoError(t, err)
	eachRelease(t, func(t *testing.T, old version) {
		dir, released := t.TempDir(), filepath.Join(old.source(t), "guard/etcdstore")
		fixtures := filepath.Join(today, ".ci/testdata/install")
		run(t, "cp", fixtures+"/main.go", fixtures+"/etcdstore.go", released+"/go.sum", dir)
		run(t, "go", "-C", dir, "mod", "init", "service")
		run(t, "go", "-C", dir, "mod", "edit", "-require", etcdstore+"@v0.0.0",
			"-replace", etcdstore+"="+released, "-replace", module+"="+today)
		run(t, "go", "-C", dir, "mod", "edit", "-tool", etcdstore+"/cmd/holdfast")
		run(t, "go", "-C", dir, "mod", "tidy")
		run(t, "go", "-C", dir, "build", "-buildvcs=false", noDebugInfo, "-o", dir, ".", "tool")
	})
}
