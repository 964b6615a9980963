//go:build unix

package demo

import (
	"os"
	"os/signal"
	"syscall"
)

const canFreeze = true

// freeze stops this process until the parent calls thaw. It waits for that signal, because kill may
// return before another thread has begun the stop.
func freeze() {
	thawed := make(chan os.Signal, 1)
	signal.Notify(thawed, syscall.SIGCONT)
	defer signal.Stop(thawed)
	if syscall.Kill(os.Getpid(), syscall.SIGSTOP) == nil {
		<-thawed
	}
}

func thaw(p *os.Process) { _ = p.Signal(syscall.SIGCONT) } // it may have been killed
