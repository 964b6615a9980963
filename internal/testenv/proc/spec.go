// Package proc runs the servers of tests, the fault suite and the benchmark.
//
// A [Spec] describes a server, and [Start] gives it a folder and a port of 127.0.0.1. On Unix,
// servers, their children and their folders end with the process that started them, even if that
// is killed. The package uses only the standard library, so that every module can import it.
package proc

import "syscall"

// Spec describes a server. Program, Args, and either Ready or Probe are required.
type Spec struct {
	Program Program

	// Args returns the arguments for each start. The server runs in dir.
	Args func(dir string, port int) []string

	// Env returns the whole environment. By default the server inherits that of this process.
	Env func(dir string) []string

	// Setup runs before the first start. It writes files, or calls [Server.Run] for an installer.
	Setup func(s *Server) error

	// Stale lists files in the server's folder that are removed before each start.
	Stale []string

	// Started is called with each new process, before that is ready.
	Started func(pid int) error

	// The server is ready once its output contains Ready and Probe returns nil. Prefer Ready,
	// because another server that won the race for the port would answer a probe just as well.
	Ready string
	Probe func() error

	// KillSignal ends the server at once. The default is SIGKILL, which does not reach children
	// that have left its process group.
	KillSignal syscall.Signal

	NoRoot bool // If this process is root, the server and its installer run as nobody.
	Bus    bool // The server also listens on its port plus 10,000, as a node of a Redis Cluster does.
}
