//go:build unix

package run

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/command/cli"
)

func (o options) run() int {
	o.tty = openTerminal()
	spareThreads()
	path, err := lookPath(o.command[0])
	if err != nil {
		return cli.Fail(os.Stderr, lookupCode(err), "%s: %v", o.verb(), err)
	}
	if o.job != nil {
		return o.runJob()
	}
	var confirmed leaseEnd
	name, done, err := o.open(guard.Observe(&confirmed))
	if err != nil {
		return cli.Fail(os.Stderr, cli.Usage, "%s: %v", o.verb(), err)
	}
	var code int
	var by syscall.Signal
	signals := catch()
	if o.every > 0 {
		code, by = o.oncePer(name, path, signals, confirmed.until)
	} else {
		code, by = o.underLock(name, path, signals)
	}
	signal.Stop(signals)
	done()
	dieOf(by)
	return code
}

var assignment = regexp.MustCompile(`^\w+=`)

// lookPath finds a command as a shell does, without Go's caution about the current directory.
func lookPath(command string) (string, error) {
	if _, set := os.LookupEnv("PATH"); !set {
		_ = os.Setenv("PATH", "/bin:/usr/bin")
		defer os.Unsetenv("PATH")
	}
	path, err := exec.LookPath(command)
	if errors.Is(err, exec.ErrDot) {
		err = nil
	}
	if err != nil && assignment.MatchString(command) { // Its value may be a secret.
		err = errors.New(`the command begins with VARIABLE=value, which is no program; write "env" before it`)
	}
	return path, err
}

// lookupCode is the exit code for an error of lookPath.
func lookupCode(err error) int {
	if errors.Is(err, os.ErrPermission) {
		return cli.CannotRun
	}
	return cli.NotFound
}

// spareThreads has Go make threads that it may need later. If the command uses up what its user
// may have, Go ends a program that needs another one, and the command would be without its lock.
func spareThreads() {
	var each, all sync.WaitGroup
	all.Add(1)
	for range 16 {
		each.Add(1)
		go func() {
			runtime.LockOSThread() // so that each of them has one of its own
			defer runtime.UnlockOSThread()
			each.Done()
			all.Wait()
		}()
	}
	each.Wait()
	all.Done()
}

// underLock acquires the lock, runs the command, and gives the lock back. It returns the
// exit code, and the signal that has ended the command, or the wait.
func (o options) underLock(name guard.Name, path string, signals <-chan os.Signal) (code int, by syscall.Signal) {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	ready := interrupt(cancel, signals)
	lock, err := o.take(ctx, name)
	if ready(); err == nil && ctx.Err() != nil { // the signal came in the last moment
		_ = lock.Release()
		err = context.Cause(ctx)
	}
	if err != nil {
		return o.refused(name, err)
	}
	l := lease{name.String(), lock.Token(), lock.Context().Done(), lock.Until}
	code, by, err = o.execute(l, path, signals)
	told := errors.Is(err, errLeaseEnded)
	switch err := lock.Release(); {
	case errors.Is(err, guard.ErrLost):
		return cli.Fail(os.Stderr, cli.Lost, "run: the lock was lost before the command had ended (it ended with %d): %v", code, err), 0
	case told:
		return cli.Fail(os.Stderr, cli.Lost, "run: the command was terminated because the lease on %q could not be renewed (it ended with %d)", name, code), 0
	}
	return code, by
}

var (
	errLeaseEnded = errors.New("the command was terminated because its lease was lost or could not be renewed")
	errTimeout    = errors.New("timed out")
)

// execute runs the command. Its error is for the record of the run, and is errLeaseEnded if the
// command had to end since the lease did.
func (o options) execute(l lease, path string, signals <-chan os.Signal) (code int, by syscall.Signal, err error) {
	l.describe()
	cmd, err := start(path, o.command)
	if err != nil {
		return cli.Fail(os.Stderr, cli.CannotRun, "%s: %v", o.verb(), err), 0, exitError(cli.CannotRun, 0)
	}
	if code, by, err = o.supervise(l, cmd, signals, func(string) {}); errors.Is(err, errTimeout) {
		warn(o.verb(), "%v", err)
		o.explainTimeout()
	}
	return code, by, err
}

// explainTimeout follows the report that --timeout has ended a run, since flock gives that flag another meaning.
func (o options) explainTimeout() {
	if o.takesWait() {
		warn(o.verb(), "--timeout limits the run itself; to limit only the wait for the lock, use --wait")
	}
}

// supervise waits until nothing is left of a started command. It returns as execute does.
func (o options) supervise(l lease, cmd *command, signals <-chan os.Signal, leftover func(string)) (code int, by syscall.Signal, err error) {
	s := supervisor{lease: l, verb: o.verb(), margin: min(o.ttl/4, maxMargin), cmd: cmd, limit: o.timeout, leftover: leftover}
	cmd.settleWithin = s.margin / 4              // KILL comes half a margin after TERM, and must not be late.
	defer func() { _ = cmd.process.Release() }() // Its descriptor would stay open until a garbage collection.
	passed := make(chan syscall.Signal)
	r := relay{command: cmd, signals: signals, hangsUp: o.tty != nil && leadsSession(), childOnly: o.childOnly}
	go func() { passed <- r.run() }()
	s.run()
	cutBy := <-passed
	if s.told || s.overtime != nil {
		o.tty.restore() // as a shell does for a job that it finds killed
	}
	switch code, by = cmd.result(); {
	case s.told:
		return code, 0, errLeaseEnded
	case s.overtime != nil:
		return cli.TimedOut, 0, s.overtime
	case code == cli.OK && cutBy != 0: // Work in the background may be unfinished.
		code, by = cli.Signalled+int(cutBy), cutBy
	}
	return code, by, exitError(code, by)
}

// take asks once before it waits: a lock that is held around this holdfast never gets free.
func (o options) take(ctx context.Context, name guard.Name) (*guard.Lock, error) {
	lock, err := guard.Acquire(ctx, name.Wait(0))
	held, _ := errors.AsType[*guard.HeldError](err)
	switch {
	case held != nil && cli.Around(held.State):
		return nil, cli.NestedError(name)
	case err == nil, o.wait == 0:
		return lock, err
	case held != nil && term.IsTerminal(int(os.Stderr.Fd())):
		warn(o.verb(), "waiting for %q, held by %q", name, held.Holder)
	case term.IsTerminal(int(os.Stderr.Fd())):
		warn(o.verb(), "trying for 30 s: %v", err)
	}
	if o.wait > 0 {
		name = name.Wait(o.wait)
	}
	return guard.Acquire(ctx, name)
}

// exitError describes the end of a command for the record of its run. It is nil for success.
func exitError(code int, by syscall.Signal) error {
	switch {
	case by != 0:
		return fmt.Errorf("signal %d (%v)", by, by)
	case code != cli.OK:
		return fmt.Errorf("exit code %d", code)
	}
	return nil
}

// refused says why the command did not run.
func (o options) refused(name guard.Name, err error) (code int, by syscall.Signal) {
	code = cli.Unavailable
	var caught *cli.SignalError
	switch {
	case errors.As(err, &caught):
		by, _ = caught.Signal.(syscall.Signal)
		return cli.Fail(os.Stderr, caught.Code(), "%s: %v while waiting for %q", o.verb(), caught, name), by
	case errors.Is(err, guard.ErrHeld):
		code = o.conflict
		if held, ok := errors.AsType[*guard.HeldError](err); ok && held.Rests && held.Token > 0 {
			err = fmt.Errorf("%w; %w", err, advice.CoolDown(held.Name, int64(held.Token)))
		}
	case errors.Is(err, guard.ErrInvalid), errors.Is(err, guard.ErrNested):
		code = cli.Usage
	}
	return cli.Fail(os.Stderr, code, "%s: %v", o.verb(), err), 0
}

// dieOf ends this process by s if that is how a command is usually ended: a script in which
// somebody presses Ctrl-C goes on after a command that has merely returned 130, and a shell
// mends the terminal only after a command that was killed.
func dieOf(s syscall.Signal) {
	usual := s == syscall.SIGHUP || s == syscall.SIGINT || s == syscall.SIGTERM || s == syscall.SIGKILL
	if !usual || os.Getpid() == 1 { // which the system spares
		return
	}
	signal.Reset(s)
	_ = syscall.Kill(os.Getpid(), s)
	time.Sleep(time.Second) // it arrives at once
}
