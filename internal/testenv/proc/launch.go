package proc

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// create starts the server for the first time, in a new folder below root.
func (s *Server) create(root string, port int) (err error) {
	s.Port = port
	if s.Dir, err = os.MkdirTemp(root, ""); err != nil { // The name is short, because the path of a socket must be.
		return err
	}
	if s.spec.Setup != nil {
		err = s.spec.Setup(s)
	}
	if err == nil {
		err = s.start()
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(s.Dir))
	}
	return nil
}

// Run runs an installer to its end, in the server's folder and as its user. It is for [Spec.Setup].
func (s *Server) Run(installer Program, args ...string) error {
	cmd, exited, err := s.launch(installer, args, syscall.SIGKILL)
	if err != nil {
		return err
	}
	<-exited
	if !cmd.ProcessState.Success() {
		return fmt.Errorf("proc: the installer failed with %v: %q:\n%s", cmd.ProcessState, args, s.Log())
	}
	return nil
}

// Log returns the output of the latest process.
func (s *Server) Log() string {
	out, _ := os.ReadFile(s.logFile()) // It is missing only after Close.
	return string(out)
}

func (s *Server) logFile() string { return filepath.Join(s.Dir, "log") }

// launch starts a program, and closes exited once that has ended.
func (s *Server) launch(program Program, args []string, kill syscall.Signal) (cmd *exec.Cmd, exited chan struct{}, err error) {
	path, err := program()
	if err != nil {
		return nil, nil, err
	}
	log, err := os.Create(s.logFile())
	if err != nil {
		return nil, nil, err
	}
	defer log.Close()
	cmd, done := reapedCommand(kill, path, args)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.Dir, log, log
	if s.spec.Env != nil {
		cmd.Env = s.spec.Env(s.Dir)
	}
	if s.spec.NoRoot {
		cmd.Env = append(cmd.Environ(), "HOME="+s.Dir, "TMPDIR="+s.Dir) // Those of root may be closed to others.
		if err := dropRoot(cmd); err != nil {
			return nil, nil, err
		}
	}
	if err := cmd.Start(); err != nil {
		if s.spec.NoRoot && errors.Is(err, os.ErrPermission) {
			err = fmt.Errorf("proc: the server runs as nobody, so TMPDIR must be open to other users: %w", err)
		}
		return nil, nil, err
	}
	exited = make(chan struct{})
	go func() {
		_ = cmd.Wait() // The log has the reason.
		done()
		close(exited)
	}()
	return cmd, exited, nil
}

// start returns once a new process is ready. After an error the server is down.
func (s *Server) start() error {
	for _, name := range s.spec.Stale {
		if err := os.RemoveAll(filepath.Join(s.Dir, name)); err != nil {
			return err
		}
	}
	args := s.spec.Args(s.Dir, s.Port)
	cmd, exited, err := s.launch(s.spec.Program, args, s.spec.KillSignal)
	if err != nil {
		return err
	}
	s.process, s.exited, s.frozen = cmd.Process, exited, false
	if s.spec.Started != nil {
		err = s.spec.Started(cmd.Process.Pid)
	}
	if err == nil {
		err = s.awaitReady()
	}
	if err == nil {
		return nil
	}
	s.kill()
	log := s.Log()
	if strings.Contains(strings.ToLower(log), "address already in use") {
		err = ErrPortTaken
	}
	path, _ := s.spec.Program()
	return fmt.Errorf("proc: starting %s %q: %w\n%s", path, args, err, log[max(0, len(log)-8192):])
}

func (s *Server) awaitReady() error {
	for began := time.Now(); ; {
		err := s.ready()
		if err == nil {
			return nil
		}
		waited := time.Since(began)
		if waited > startLimit {
			return fmt.Errorf("it is not ready after %v: %w", startLimit, err)
		}
		select {
		case <-s.exited:
			return fmt.Errorf("it ended early: %w", err)
		case <-time.After(min(2*time.Millisecond+waited/50, 100*time.Millisecond)): // Redis takes milliseconds, and others take seconds.
		}
	}
}

func (s *Server) ready() error {
	if !strings.Contains(s.Log(), s.spec.Ready) {
		return fmt.Errorf("its log lacks %q", s.spec.Ready)
	}
	if s.spec.Probe != nil {
		return s.spec.Probe()
	}
	return nil
}
