package proc

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"
)

const (
	startLimit = 3 * time.Minute // It is ample even for a kube-apiserver on a busy machine.
	portLimit  = 20 * time.Second
	stopLimit  = 15 * time.Second
)

// Server is a server with a folder and a port, which stay the same across restarts. Its methods
// may be called concurrently.
type Server struct {
	Dir  string
	Port int

	spec    Spec
	release sync.Once

	mu      sync.Mutex
	process *os.Process   // It is nil while the server is down.
	exited  chan struct{} // It is closed once process is gone.
	frozen  bool
}

// Start returns a new server once it is ready. The caller closes it.
func Start(spec Spec) (*Server, error) {
	if _, err := spec.Program(); err != nil { // An installer should not run in vain.
		return nil, err
	}
	root, err := Dir()
	if err != nil {
		return nil, err
	}
	spec.KillSignal = cmp.Or(spec.KillSignal, syscall.SIGKILL)
	s := &Server{spec: spec}
	if _, err := OnPort(spec.Bus, func(port int) error { return s.create(root, port) }); err != nil {
		return nil, err
	}
	return s, nil
}

// Use starts a server for the rest of the test. See [Check] for what happens if it is missing.
func Use(t testing.TB, spec Spec) *Server {
	t.Helper()
	s, err := Start(spec)
	Check(t, err)
	t.Cleanup(s.Close)
	return s
}

// StartAll starts servers at the same time, and returns either all of them or none.
func StartAll(specs ...Spec) ([]*Server, error) {
	servers, errs := make([]*Server, len(specs)), make([]error, len(specs))
	var all sync.WaitGroup
	for i, spec := range specs {
		all.Go(func() { servers[i], errs[i] = Start(spec) })
	}
	all.Wait()
	if err := cmp.Or(errs...); err != nil {
		for _, s := range servers {
			if s != nil {
				s.Close()
			}
		}
		return nil, err
	}
	return servers, nil
}

// Addr returns the host and port.
func (s *Server) Addr() string { return Loopback(s.Port) }

// Pid returns the id of the process, or 0 while the server is down.
func (s *Server) Pid() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.process == nil {
		return 0
	}
	select {
	case <-s.exited:
		return 0
	default:
		return s.process.Pid
	}
}

// Freeze suspends the server's process, but not its children. Connections stay open, and the
// process does nothing more once Freeze has returned.
func (s *Server) Freeze() error { return s.setFrozen(true, suspend) }

// Thaw undoes [Server.Freeze].
func (s *Server) Thaw() error { return s.setFrozen(false, resume) }

func (s *Server) setFrozen(frozen bool, change func(*os.Process) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.process == nil {
		return errors.New("proc: server is not running")
	}
	if s.frozen != frozen {
		if err := change(s.process); err != nil {
			return err
		}
		s.frozen = frozen
	}
	return nil
}

// Stop asks the server to shut down (SIGTERM) and waits for that. A server that takes too long is
// killed, which is an error.
func (s *Server) Stop() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.end(syscall.SIGTERM)
}

// Kill ends the server as a crash would, and waits for that. Its files stay.
func (s *Server) Kill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kill()
}

// Restart kills the server if it is running, and returns once a new process is ready.
func (s *Server) Restart() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kill()
	for end := time.Now().Add(portLimit); ; time.Sleep(20 * time.Millisecond) { // Another process may have the port for a moment.
		if err := s.start(); !errors.Is(err, ErrPortTaken) || time.Now().After(end) {
			return err
		}
	}
}

// Close kills the server, removes its folder and gives back its port.
func (s *Server) Close() {
	s.Kill()
	_ = os.RemoveAll(s.Dir) // The reaper removes what is left.
	s.release.Do(func() { GivePort(s.Port) })
}

func (s *Server) kill() { _ = s.end(s.spec.KillSignal) } // The process is gone even after an error.

func (s *Server) end(sig syscall.Signal) error {
	p := s.process
	if p == nil {
		return nil
	}
	s.process = nil
	terminate(p, sig)
	select {
	case <-s.exited:
		return nil
	case <-time.After(stopLimit):
		_ = p.Kill() // It fails only if the process has just ended.
		<-s.exited
		return fmt.Errorf("proc: server did not stop within %v", stopLimit)
	}
}
