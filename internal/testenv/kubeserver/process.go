package kubeserver

import (
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

type process struct {
	cmd    *exec.Cmd
	log    string
	exited chan struct{}
}

func launch(dir, binary string, args ...string) (*process, error) {
	log, err := os.CreateTemp(dir, "log-")
	if err != nil {
		return nil, err
	}
	defer log.Close()
	p := &process{exec.Command(binary, args...), log.Name(), make(chan struct{})}
	p.cmd.Dir, p.cmd.Stdout, p.cmd.Stderr = dir, log, log
	p.cmd.Env = []string{"GOGC=200"} // The server must not inherit the settings of a real cluster.
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	done, err := proc.Reap(p.cmd.Process)
	if err != nil {
		_ = p.cmd.Process.Kill()
		return nil, err
	}
	go func() {
		_ = p.cmd.Wait() // The log has the reason.
		done()
		close(p.exited)
	}()
	return p, nil
}

// await returns when ready succeeds, or with the end of the log if the process does not get that far.
func (p *process) await(ready func() error) error {
	defer time.AfterFunc(startLimit, p.kill).Stop()
	for err := ready(); err != nil; err = ready() {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-p.exited:
			log, _ := os.ReadFile(p.log)
			return fmt.Errorf("kubeserver: %s did not become ready: %w\n%s", p.cmd.Path, err, log[max(0, len(log)-4096):])
		}
	}
	return nil
}

func (p *process) kill() {
	if p != nil {
		_ = p.cmd.Process.Kill() // It may have ended already.
		<-p.exited
	}
}
