package redistest

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// setup is what a server is started with.
type setup struct {
	kind  Kind
	args  []string
	bus   bool           // it needs a port for a Cluster's bus too
	watch string         // what a Sentinel watches; empty for any other server
	clock *time.Duration // offset of a wall clock that can be stepped
	tls   *tls.Config    // Its clients need this. It is nil for a server without TLS.
}

// with returns the same setup with further arguments.
func (like setup) with(args ...string) setup {
	like.args = slices.Concat(like.args, args)
	return like
}

// watchFile is where a Sentinel keeps its configuration and what it has seen.
const watchFile = "sentinel.conf"

func (like setup) spec() proc.Spec {
	spec := proc.Spec{Program: like.kind.program(), Args: like.commandLine, Bus: like.bus, Ready: "Ready to accept connections"}
	spec.Env = serverEnv
	if !slices.Contains(like.args, "--save") && !slices.Contains(like.args, "--appendonly") {
		spec.Stale = []string{"dump.rdb"} // A replica leaves the snapshot it was sent, and would load it again.
	}
	switch {
	case like.watch != "":
		spec.Ready = "Sentinel ID is"
		spec.Setup = func(s *proc.Server) error {
			return os.WriteFile(filepath.Join(s.Dir, watchFile), []byte(like.watch), 0o600)
		}
	case like.clock != nil:
		spec.Env = clockEnv
		spec.Setup = func(s *proc.Server) error { return writeClock(s.Dir, 0, int64(*like.clock)) }
	}
	return spec
}

// serverEnv sets the locale, because a current Redis does not start with one that is not installed.
func serverEnv(string) []string { return append(os.Environ(), "LC_ALL=C") }

func (like setup) commandLine(dir string, port int) []string {
	role := []string{"--save", "", "--appendonly", "no", "--repl-diskless-sync-delay", "0"}
	if like.watch != "" {
		role = []string{filepath.Join(dir, watchFile), "--sentinel"}
	}
	ports := []string{"--port", strconv.Itoa(port)}
	if like.tls != nil {
		ports = []string{"--port", "0", "--tls-port", strconv.Itoa(port)}
	}
	return slices.Concat(role, ports, []string{"--bind", "127.0.0.1", "--dir", dir},
		like.args, []string{"--daemonize", "no", "--loglevel", "notice", "--logfile", ""})
}
