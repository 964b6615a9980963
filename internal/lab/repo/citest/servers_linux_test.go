package citest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

const (
	currentRedis = "cache/holdfast/redis-server/bin/redis-server"
	debianRedis  = ".servers/redis-server"
	debianValkey = ".servers/valkey-server"
)

// goOnServer stands in for the go command. It logs the server under test, and fails on $FAILS. Without
// both variables it passes silently, like tests that skip.
const goOnServer = `#!/bin/sh
[ "$1" = test ] && [ -n "$HOLDFAST_TEST_STRICT" ] && [ -n "$HOLDFAST_TEST_LONG" ] || exit 0
server=${HOLDFAST_REDIS_SERVER#"$PWD"/}
echo "$server" >>tested
[ "$server" != "$FAILS" ]
`

// serversRun is the outcome of servers.sh.
type serversRun struct {
	passed bool
	tested []string
	output string
}

// runServers runs the real servers.sh on a machine that has the given servers and no Debian archive.
func runServers(t *testing.T, servers []string, env ...string) serversRun {
	t.Helper()
	files := fstest.MapFS{".ci/setup": {}, "tested": {}, "bin/go": {Data: []byte(goOnServer), Mode: 0o700}}
	for _, name := range append([]string{"bin/apt-get"}, servers...) {
		files[name] = &fstest.MapFile{Data: []byte("#!/bin/sh\n"), Mode: 0o700}
	}
	for _, name := range []string{".ci/servers.sh", ".ci/lib.sh"} {
		script, err := os.ReadFile("../../../../" + name)
		require.NoError(t, err)
		files[name] = &fstest.MapFile{Data: script}
	}
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, files))

	cmd := exec.CommandContext(t.Context(), "bash", dir+"/.ci/servers.sh")
	cmd.Env = append(cmd.Environ(), "PATH="+dir+"/bin:"+os.Getenv("PATH"), "XDG_CACHE_HOME="+dir+"/cache", "FAILS=")
	cmd.Env = append(cmd.Env, env...)
	output, runErr := cmd.CombinedOutput()
	tested, err := os.ReadFile(filepath.Join(dir, "tested"))
	require.NoError(t, err)
	return serversRun{passed: runErr == nil, tested: strings.Fields(string(tested)), output: string(output)}
}

func TestServersTestsTheCurrentRedisAndDebiansServers(t *testing.T) {
	all := []string{currentRedis, debianRedis, debianValkey}
	run := runServers(t, all)
	assert.True(t, run.passed, run.output)
	assert.Equal(t, all, run.tested)
}

func TestServersNamesTheServerThatFailsAndTestsTheOthers(t *testing.T) {
	all := []string{currentRedis, debianRedis, debianValkey}
	for _, server := range all {
		run := runServers(t, all, "FAILS="+server)
		assert.False(t, run.passed, run.output)
		assert.Regexp(t, `failed on \S+/`+server+"\n", run.output)
		assert.Equal(t, all, run.tested)
	}
}

func TestServersGoesOnAfterAServerThatDoesNotStart(t *testing.T) {
	run := runServers(t, []string{currentRedis, debianValkey})
	assert.False(t, run.passed, run.output)
	assert.Regexp(t, `failed on \S+/`+debianRedis+"\n", run.output)
	assert.Equal(t, []string{currentRedis, debianValkey}, run.tested)
}

func TestServersWithoutDebianTestsTheCurrentRedisAndFailsOnlyInCI(t *testing.T) {
	for ci, passes := range map[string]bool{"CI=true": true, proc.EnvStrict + "=1": false} {
		run := runServers(t, []string{currentRedis}, ci)
		assert.Equal(t, passes, run.passed, run.output)
		assert.Contains(t, run.output, "NOT TESTED")
		assert.Equal(t, []string{currentRedis}, run.tested)
	}
}
