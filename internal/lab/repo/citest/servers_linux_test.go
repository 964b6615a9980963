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
)

const (
	currentRedis = "cache/holdfast/redis-server/bin/redis-server"
	valkey       = "cache/holdfast/valkey-server/bin/valkey-server"
)

// goOnServer stands in for the go command. It logs the server under test, and fails on $FAILS. Without
// both variables it passes silently, like tests that skip. It also passes for a test that does not exist.
const goOnServer = `#!/bin/sh
[ "$1" = test ] && [ -n "$HOLDFAST_TEST_STRICT" ] && [ -n "$HOLDFAST_TEST_LONG" ] || exit 0
case "$*" in *TestMissing*) printf 'ok  \tredisstore\t0.01s [no tests to run]\n' && exit ;; esac
server=${HOLDFAST_REDIS_SERVER#"$ROOT"/}
echo "$server" >>"$ROOT/tested"
[ "$server" != "$FAILS" ]
`

// serversRun is the outcome of servers.sh.
type serversRun struct {
	passed bool
	tested []string
	output string
}

// runServers runs the real servers.sh on a machine that has the given servers.
func runServers(t *testing.T, servers []string, env ...string) serversRun {
	t.Helper()
	return runServersWith(t, nil, servers, env...)
}

// runServersWith is runServers with arguments for go test.
func runServersWith(t *testing.T, args, servers []string, env ...string) serversRun {
	t.Helper()
	files := fstest.MapFS{
		".ci/setup": {}, "tested": {}, "guard/redisstore/doc.go": {},
		"bin/go": {Data: []byte(goOnServer), Mode: 0o700},
	}
	for _, name := range servers {
		files[name] = &fstest.MapFile{Data: []byte("#!/bin/sh\n"), Mode: 0o700}
	}
	for _, name := range []string{".ci/servers.sh", ".ci/lib.sh"} {
		script, err := os.ReadFile("../../../../" + name)
		require.NoError(t, err)
		files[name] = &fstest.MapFile{Data: script}
	}
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, files))

	cmd := exec.CommandContext(t.Context(), "bash", append([]string{dir + "/.ci/servers.sh"}, args...)...)
	cmd.Env = append(cmd.Environ(), "PATH="+dir+"/bin:"+os.Getenv("PATH"), "XDG_CACHE_HOME="+dir+"/cache", "ROOT="+dir, "FAILS=")
	cmd.Env = append(cmd.Env, env...)
	output, runErr := cmd.CombinedOutput()
	tested, err := os.ReadFile(filepath.Join(dir, "tested"))
	require.NoError(t, err)
	return serversRun{passed: runErr == nil, tested: strings.Fields(string(tested)), output: string(output)}
}

func TestServersTestsTheCurrentRedisAndValkey(t *testing.T) {
	all := []string{currentRedis, valkey}
	run := runServers(t, all)
	assert.True(t, run.passed, run.output)
	assert.Equal(t, all, run.tested)
}

func TestServersNamesTheServerThatFailsAndTestsTheOthers(t *testing.T) {
	all := []string{currentRedis, valkey}
	for _, server := range all {
		run := runServers(t, all, "FAILS="+server)
		assert.False(t, run.passed, run.output)
		assert.Regexp(t, `failed on \S+/`+server+"\n", run.output)
		assert.Equal(t, all, run.tested)
	}
}

func TestServersGoesOnAfterAServerThatDoesNotStart(t *testing.T) {
	run := runServers(t, []string{valkey})
	assert.False(t, run.passed, run.output)
	assert.Regexp(t, `failed on \S+/`+currentRedis+"\n", run.output)
	assert.Equal(t, []string{valkey}, run.tested)
}

func TestServersFailsIfItsArgumentsSelectNoTest(t *testing.T) {
	all := []string{currentRedis, valkey}
	run := runServersWith(t, []string{"-run", "TestMissing"}, all)
	assert.False(t, run.passed, run.output)
	assert.Regexp(t, `guard/redisstore has no test that matches .*-run TestMissing\n`, run.output)

	run = runServersWith(t, []string{"-run", "TestContract"}, all)
	assert.True(t, run.passed, run.output)
	assert.Equal(t, all, run.tested)
}
