package citest_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSetupReplacesOnlyAnotherVersionThatItHasInstalled(t *testing.T) {
	const setup = "../../../../.ci/setup"
	script, err := os.ReadFile(setup)
	require.NoError(t, err)
	wanted := regexp.MustCompile(`redis-server=([\d.]+)`).FindStringSubmatch(string(script))
	require.NotNil(t, wanted)

	for name, c := range map[string]struct {
		record   string // It is what micromamba leaves beside the program.
		installs bool
	}{
		"the wanted version":    {record: "conda-meta/redis-server-" + wanted[1] + ".0-h1_0.json"},
		"an older version":      {record: "conda-meta/redis-server-7.2.4-h1_0.json", installs: true},
		"a program of the user": {record: "README"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, fstest.MapFS{
				"bin/micromamba": {Data: []byte("#!/bin/sh\necho micromamba \"$1\"\n"), Mode: 0o700},
				currentRedis:     {Mode: 0o700},
				"cache/holdfast/redis-server/" + c.record: {},
			}))
			cmd := exec.CommandContext(t.Context(), "bash", setup, "redis-current")
			cmd.Env = append(cmd.Environ(), "PATH="+dir+"/bin:"+os.Getenv("PATH"), "XDG_CACHE_HOME="+dir+"/cache")
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s", out)
			assert.Equal(t, c.installs, strings.Contains(string(out), "micromamba create"), "%s", out)
		})
	}
}

// Otherwise make test would pass, with every test on Redis skipped.
func TestSetupRefusesANamedRedisThatTheTestsWouldNotFind(t *testing.T) {
	for server, isFound := range map[string]bool{"/bin/sh": true, "sh": true, "/nowhere/redis-server": false, ".ci/run": false} {
		cmd := exec.CommandContext(t.Context(), "bash", ".ci/setup", "redis-server")
		cmd.Dir = realRepository(t)
		cmd.Env = append(cmd.Environ(), "HOLDFAST_REDIS_SERVER="+server)
		out, err := cmd.CombinedOutput()
		assert.Equal(t, isFound, err == nil, "%s: %s", server, out)
	}
}

func TestTheManualNamesTheVersionsThatSetupInstalls(t *testing.T) {
	script, err := os.ReadFile("../../../../.ci/setup")
	require.NoError(t, err)
	manual, err := os.ReadFile("../../../../docs/stores/redis.md")
	require.NoError(t, err)
	for row, condaPackage := range map[string]string{"Redis": "redis-server", "Valkey": "valkey-server"} {
		installed := regexp.MustCompile(condaPackage + `=([\d.]+)`).FindSubmatch(script)
		require.NotNil(t, installed, condaPackage)
		assert.Contains(t, regexp.MustCompile(`(?m)^\| `+row+` \|.*`).FindString(string(manual)), " "+string(installed[1])+".", row)
	}
}
