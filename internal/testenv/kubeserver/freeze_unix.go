//go:build unix

package kubeserver

import "syscall"

func (p *process) setFrozen(frozen bool) error {
	if frozen {
		return p.cmd.Process.Signal(syscall.SIGSTOP)
	}
	return p.cmd.Process.Signal(syscall.SIGCONT)
}
