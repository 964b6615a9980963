//go:build unix

package run

import (
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/timers"
)

// witnesses show who else has received a signal that came to holdfast. Keys and shells send one to
// our process group, and systemd to every process. Only the others must get it from us, since a
// program that is asked twice to end often ends at once.
type witnesses struct{ inGroup, apart *witness }

func (c *command) newWitnesses() witnesses { return witnesses{c.newWitness(false), c.newWitness(true)} }

func (w witnesses) dismiss() {
	w.inGroup.dismiss()
	w.apart.dismiss()
}

// witness is a small process that any signal ends.
type witness struct {
	alive *os.File      // it ends when we close this, or are gone
	ended chan struct{} // closed then
	wait  time.Duration // for it to end after a signal has come to us
}

// hearsayWithin is how long a signal takes at most from the first process of a group to the last.
const hearsayWithin = 50 * time.Millisecond

// newWitness returns nil where there is no cat.
func (c *command) newWitness(apart bool) *witness {
	path, err := exec.LookPath("cat")
	if err != nil {
		return nil
	}
	stdin, alive, err := os.Pipe()
	if err != nil {
		return nil
	}
	defer stdin.Close()
	end, stdout, err := os.Pipe()
	if err != nil {
		_ = alive.Close()
		return nil
	}
	defer stdout.Close()
	cat, err := os.StartProcess(path, []string{"cat"}, &os.ProcAttr{Files: []*os.File{stdin, stdout}, Sys: &syscall.SysProcAttr{Setsid: apart}})
	if err != nil {
		_, _ = alive.Close(), end.Close()
		return nil
	}
	c.helperIDs.Store(cat.Pid, nil)
	_ = cat.Release() // It is reaped with the command, and needs no descriptor.
	w := &witness{alive: alive, ended: make(chan struct{}), wait: hearsayWithin}
	if apart { // A holdfast around this one goes first, and its signal ends this witness too.
		w.wait *= time.Duration(2*max(len(cli.LocksAround()), 1) - 1)
	}
	go func() {
		_, _ = end.Read(make([]byte, 1))
		_ = end.Close()
		close(w.ended)
	}()
	return w
}

// saw reports whether the signal that just came to us went to w too. Then w has ended.
func (w *witness) saw() bool { return w != nil && w.endsWithin(w.wait) }

func (w *witness) endsWithin(d time.Duration) bool {
	select {
	case <-w.end():
		return true
	case <-timers.After(d):
		return false
	}
}

// end is closed when w has ended; nil for no witness.
func (w *witness) end() <-chan struct{} {
	if w == nil {
		return nil
	}
	return w.ended
}

func (w *witness) dismiss() {
	if w != nil {
		_ = w.alive.Close()
	}
}
