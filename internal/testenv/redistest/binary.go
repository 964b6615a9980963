package redistest

import (
	"cmp"
	"os"
	"regexp"
	"strconv"
	"testing"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// EnvServer names another binary to start instead of the redis-server in PATH.
const EnvServer = "HOLDFAST_REDIS_SERVER"

const howToInstall = "install it (apt-get install redis-server, brew install redis) or name one in " + EnvServer

func program() proc.Program {
	return proc.Find(cmp.Or(os.Getenv(EnvServer), "redis-server"), howToInstall, "/usr/sbin") // .ci/setup looks there too.
}

// Kind selects a server binary. The zero Kind is [Binary].
type Kind int

// These kinds do not depend on [EnvServer].
const (
	CurrentRedis Kind = iota + 1 // .ci/setup redis-current installs it.
	Valkey                       // .ci/setup valkey installs it.
)

func (k Kind) program() proc.Program {
	switch k {
	case CurrentRedis:
		return proc.Cached("redis-server", "redis-current")
	case Valkey:
		return proc.Cached("valkey-server", "valkey")
	}
	return program()
}

// Start is [Start] for a server of this kind.
func (k Kind) Start(t testing.TB, args ...string) *Server {
	t.Helper()
	return startAll(t, 1, setup{kind: k, args: args})[0]
}

// Nodes is [Nodes] for servers of this kind.
func (k Kind) Nodes(t testing.TB, n int, args ...string) []*Server {
	t.Helper()
	return startAll(t, n, setup{kind: k, args: args})
}

// Binary returns the path of the redis-server to start. See [proc.Check] for what happens without one.
func Binary(t testing.TB) string {
	t.Helper()
	return program().Require(t)
}

var versionPattern = regexp.MustCompile(`v=(\d+)\.(\d+)`)

// Version returns the major and minor version of [Binary].
func Version(t testing.TB) (major, minor int) {
	t.Helper()
	out, err := program().Output("--version")
	proc.Check(t, err)
	m := versionPattern.FindStringSubmatch(out)
	if m == nil {
		t.Fatalf("redistest: no version in %q", out)
	}
	major, _ = strconv.Atoi(m[1])
	minor, _ = strconv.Atoi(m[2])
	return major, minor
}
