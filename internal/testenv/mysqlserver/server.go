// Package mysqlserver runs a real MariaDB or MySQL for tests and tools. The server listens on
// loopback only, and ends with the process that started it.
package mysqlserver

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// Each server has this administrator and this empty database.
const (
	User     = "admin"
	Password = "test-password"
	Database = "test"
)

const (
	account = `'` + User + `'@'127.0.0.1'`
	setup   = `SET sql_log_bin = 0;
CREATE DATABASE ` + Database + `;
CREATE USER ` + account + ` IDENTIFIED BY '` + Password + `';
GRANT ALL ON *.* TO ` + account + ` WITH GRANT OPTION;
`
	startLimit = 2 * time.Minute
)

// Server is one server with its data. Only Addr and DSN may be called concurrently.
type Server struct {
	binary, dir string
	options     []string
	port        int
	claim       net.Listener
	process     *os.Process
	exited      chan struct{}
}

// Start returns a running server with the default settings, except for options such as
// "--log-bin". The caller stops it.
func Start(f Flavor, options ...string) (*Server, error) {
	binary, err := f.Binary()
	if err != nil {
		return nil, err
	}
	root, err := proc.Dir()
	if err != nil {
		return nil, err
	}
	s := &Server{binary: binary}
	if s.dir, err = os.MkdirTemp(root, "mysql-"); err != nil {
		return nil, err
	}
	if err := s.create(f, options); err != nil {
		s.Stop()
		return nil, err
	}
	return s, nil
}

func (s *Server) create(f Flavor, options []string) error {
	base, err := f.install(s.binary, s.dir)
	if err != nil {
		return err
	}
	script := filepath.Join(s.dir, "setup.sql")
	if err := errors.Join(s.claimPort(), os.WriteFile(script, []byte(setup), 0o600)); err != nil {
		return err
	}
	s.options = slices.Concat(base, []string{
		"--bind-address=127.0.0.1", fmt.Sprint("--port=", s.port), "--socket=" + filepath.Join(s.dir, "socket"),
		fmt.Sprint("--server-id=", s.port), "--max-connections=1000",
	}, options)
	return s.run("--init-file=" + script)
}

// claimPort picks a port that stays free while the server is down. It lies between those of
// redistest and the ephemeral ones, and a listener on the port below keeps other Servers away.
func (s *Server) claimPort() error {
	for _, n := range rand.Perm(500) {
		s.port = 31001 + 2*n
		claim, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", s.port-1))
		if err != nil {
			continue
		}
		if probe, err := net.Listen("tcp", s.Addr()); err == nil {
			s.claim = claim
			return probe.Close()
		}
		_ = claim.Close()
	}
	return errors.New("mysqlserver: no port is free")
}

func (s *Server) run(more ...string) error {
	log, err := os.Create(filepath.Join(s.dir, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(s.binary, slices.Concat(s.options, more)...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	done, err := proc.Reap(cmd.Process)
	if err != nil {
		return errors.Join(err, cmd.Process.Kill(), cmd.Wait())
	}
	exited := make(chan struct{})
	s.process, s.exited = cmd.Process, exited
	go func() {
		defer close(exited)
		defer done()
		_ = cmd.Wait() // The log has the reason.
	}()
	return s.awaitReady(log.Name())
}

func (s *Server) awaitReady(log string) error {
	deadline := time.Now().Add(startLimit)
	for running := true; ; {
		select {
		case <-s.exited:
			running = false
		case <-time.After(20 * time.Millisecond):
		}
		switch out, err := os.ReadFile(log); {
		case !running || time.Now().After(deadline):
			return fmt.Errorf("mysqlserver: %s did not start:\n%s", s.binary, out)
		case err != nil || bytes.Contains(out, []byte("ready for connections")):
			return err
		}
	}
}

// Addr returns the host and port, which never change.
func (s *Server) Addr() string { return fmt.Sprint("127.0.0.1:", s.port) }

// DSN returns the administrator's data source name for go-sql-driver/mysql, without parameters.
func (s *Server) DSN() string { return User + ":" + Password + "@tcp(" + s.Addr() + ")/" + Database }

// Pid returns the id of the latest process.
func (s *Server) Pid() int { return s.process.Pid }

// Kill ends the process as kill -9 does, and waits for that. The data stays.
func (s *Server) Kill() {
	if s.process != nil {
		_ = s.process.Kill() // It may have ended already.
		<-s.exited
	}
}

// Restart kills the server if it runs, and starts it with the same data and port.
func (s *Server) Restart() error {
	s.Kill()
	return s.run()
}

// Freeze suspends the process, which takes effect a moment later. Its connections stay open.
func (s *Server) Freeze() error { return s.process.Signal(freeze) }

// Thaw resumes a frozen server.
func (s *Server) Thaw() error { return s.process.Signal(thaw) }

// Stop kills the server and removes its data.
func (s *Server) Stop() {
	s.Kill()
	if s.claim != nil {
		_ = s.claim.Close()
	}
	_ = os.RemoveAll(s.dir) // It is also removed when this process ends.
}
