package proc

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// Command describes a [Child]. The zero Command is this program again, without arguments.
type Command struct {
	Path   string // The default is this program.
	Args   []string
	Env    []string  // It is added to the environment of this process.
	Stderr io.Writer // By default it is kept for [Child.Stderr].
}

// Child is a process that talks to its parent over its standard input and output. On Unix it and
// its own children end with the parent, even if that is killed while the child is frozen.
//
// One goroutine at a time may read the output. All other methods may be called concurrently.
type Child struct {
	Process *os.Process
	In      io.WriteCloser
	Out     *bufio.Reader // What the child has written can still be read after it has ended.

	wait   func() error
	stderr bytes.Buffer

	mu     sync.Mutex
	frozen bool
}

// Spawn starts a child. The caller calls [Child.Wait] or [Child.Kill].
func Spawn(command Command) (*Child, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if _, err := Dir(); err != nil {
		return nil, err
	}
	// Unlike that of StdoutPipe, this pipe stays open after Wait. The garbage collector closes it.
	out, itsOut, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer itsOut.Close()
	c := &Child{Out: bufio.NewReader(out)}
	cmd, done := reapedCommand(syscall.SIGKILL, cmp.Or(command.Path, self), command.Args)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), command.Env...), itsOut, command.Stderr
	if cmd.Stderr == nil {
		cmd.Stderr = &c.stderr
	}
	if c.In, err = cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	c.Process = cmd.Process
	c.wait = sync.OnceValue(func() error {
		defer done()
		return cmd.Wait()
	})
	return c, nil
}

// UseChild starts a child, and kills it at the end of the test.
func UseChild(t testing.TB, command Command) *Child {
	t.Helper()
	c, err := Spawn(command)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Kill)
	return c
}

// Rerun is [UseChild] for one test of this test binary, which sees env and shares its standard error.
func Rerun(t testing.TB, test string, env ...string) *Child {
	t.Helper()
	env = append([]string{"GORACE=" + os.Getenv("GORACE") + " atexit_sleep_ms=0"}, env...) // The default is a second.
	return UseChild(t, Command{Args: []string{"-test.run=^" + test + "$"}, Env: env, Stderr: os.Stderr})
}

// Send writes v to the child as a line of JSON.
func (c *Child) Send(v any) error { return json.NewEncoder(c.In).Encode(v) }

// Receive reads the next line into v. If that is not JSON, the error quotes it.
func (c *Child) Receive(v any) error {
	line, err := c.Out.ReadBytes('\n')
	if err != nil {
		return err
	}
	if err := json.Unmarshal(line, v); err != nil {
		return fmt.Errorf("proc: the child wrote %q: %w", line, err)
	}
	return nil
}

// Lines yields the next lines until the output ends. It omits a last line that is incomplete.
func (c *Child) Lines() iter.Seq[string] {
	return func(yield func(string) bool) {
		for {
			line, err := c.Out.ReadString('\n')
			if err != nil || !yield(strings.TrimSuffix(line, "\n")) {
				return
			}
		}
	}
}

// Await reads the output up to the given line. If it ends before, the error quotes what was read.
func (c *Child) Await(want string) error {
	var read []string
	for line := range c.Lines() {
		if line == want {
			return nil
		}
		read = append(read, line)
	}
	return fmt.Errorf("proc: the child ended before it wrote %q:\n%s", want, strings.Join(read, "\n"))
}

// Freeze suspends the child, which does nothing more once Freeze has returned.
func (c *Child) Freeze() error { return c.setFrozen(true, suspend) }

// Thaw undoes [Child.Freeze].
func (c *Child) Thaw() error { return c.setFrozen(false, resume) }

func (c *Child) setFrozen(frozen bool, change func(*os.Process) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.frozen == frozen { // A second suspend would wait for ever.
		return nil
	}
	err := change(c.Process)
	if err == nil {
		c.frozen = frozen
	}
	return err
}

// Wait closes the child's input and waits for its end. Every call returns the same error.
func (c *Child) Wait() error {
	_ = c.In.Close() // It may be closed already.
	return c.wait()
}

// Kill ends the child as a crash would, and waits for that.
func (c *Child) Kill() {
	if c.Process.Kill() == nil { // Otherwise its id may be another process's by now.
		killGroup(c.Process)
	}
	_ = c.wait()
}

// Stderr waits for the child's end, and returns its standard error unless [Command.Stderr] got that.
func (c *Child) Stderr() string {
	_ = c.wait()
	return c.stderr.String()
}
