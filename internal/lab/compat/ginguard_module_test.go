package compat_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Like etcdstore, ginguard imports internal packages of the main module, and a user may upgrade only that.
func TestEachGinguardBuildsAndTidiesWithTheCurrentMainModule(t *testing.T) {
	const ginguard = module + "/middleware/ginguard"
	today, err := filepath.Abs(root)
	require.NoError(t, err)
	for _, v := range append(releases(t), current) {
		source, err := filepath.Abs(v.source(t) + "/middleware/ginguard")
		require.NoError(t, err)
		if _, err := os.Stat(source); err != nil && v != current { // The module is newer than this release.
			continue
		}
		t.Run(string(v), func(t *testing.T) {
			dir, fixtures := t.TempDir(), filepath.Join(today, ".ci/testdata/install")
			run(t, "cp", fixtures+"/ginguard.go", fixtures+"/redisstore.go", source+"/go.sum", dir)
			run(t, "go", "-C", dir, "mod", "init", "service")
			run(t, "go", "-C", dir, "mod", "edit", "-require", ginguard+"@v0.0.0",
				"-replace", ginguard+"="+source, "-replace", module+"="+today)
			run(t, "go", "-C", dir, "mod", "tidy")
			run(t, "go", "-C", dir, "build", "-buildvcs=false", noDebugInfo, "-o", dir, ".")
		})
	}
}
