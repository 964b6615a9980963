//go:build unix

package proc

import (
	"errors"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"syscall"
)

// dropRoot makes cmd run as nobody if this process is root, and gives cmd.Dir to that user.
func dropRoot(cmd *exec.Cmd) error {
	if os.Geteuid() != 0 {
		return nil
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		return err
	}
	uid, _ := strconv.Atoi(nobody.Uid)
	gid, _ := strconv.Atoi(nobody.Gid)
	cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
	return os.Chown(cmd.Dir, uid, gid)
}

// terminate sends sig, and thaws p so that it can act on it. Both fail only if p has ended.
func terminate(p *os.Process, sig syscall.Signal) {
	_ = p.Signal(sig)
	_ = resume(p)
}

func resume(p *os.Process) error { return p.Signal(syscall.SIGCONT) }

// suspend returns once p has really stopped: the signal alone leaves it running
// for a moment on another core.
func suspend(p *os.Process) error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	for {
		var status syscall.WaitStatus
		_, err := syscall.Wait4(p.Pid, &status, syscall.WUNTRACED, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return err
		case status.Stopped():
			return nil
		default:
			return os.ErrProcessDone
		}
	}
}
