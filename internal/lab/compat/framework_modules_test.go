package compat_test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Like etcdstore, these modules import internal packages of the main module, and a user may upgrade only that.
func TestEachModuleForAFrameworkBuildsAndTidiesWithTheCurrentMainModule(t *testing.T) {
	today, err := filepath.Abs(root)
	require.NoError(t, err)
	for _, name := range []string{"ginguard", "echoguard"} {
		for _, v := range append(releases(t), current) {
			source, err := filepath.Abs(v.source(t) + "/middleware/" + name)
			require.NoError(t, err)
			t.Run(name+"/"+string(v), func(t *testing.T) {
				dir, fixtures, path := t.TempDir(), filepath.Join(today, ".ci/testdata/install"), module+"/middleware/"+name
				run(t, "cp", fixtures+"/"+name+".go", fixtures+"/redisstore.go", source+"/go.sum", dir)
				run(t, "go", "-C", dir, "mod", "init", "service")
				run(t, "go", "-C", dir, "mod", "edit", "-require", path+"@v0.0.0",
					"-replace", path+"="+source, "-replace", module+"="+today)
				run(t, "go", "-C", dir, "mod", "tidy")
				run(t, "go", "-C", dir, "build", "-buildvcs=false", noDebugInfo, "-o", dir, ".")
			})
		}
	}
}
