package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
)

// commandSource is the build of the command that knows all three stores.
const commandSource = "../../guard/etcdstore/cmd/holdfast"

// exitCall is the end of the command's main function. The benchmark's build passes the exit code through counter.
const (
	exitCall = "os.Exit(app.Main(os.Args[1:]))"
	counter  = `package main

import (
	"fmt"
	"os"
	"runtime"
)

func counted(code int) int {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	f, err := os.OpenFile(%q, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		panic(err)
	}
	fmt.Fprintln(f, m.Mallocs)
	return code
}
`
)

// command is the holdfast program, with a count of the allocations of its processes.
type command struct {
	dir   string
	built func() error // It builds the program on its first call.
}

func newCommand() (*command, error) {
	dir, err := os.MkdirTemp("", "holdfast-features-")
	if err != nil {
		return nil, err
	}
	c := &command{dir: dir}
	c.built = sync.OnceValue(c.build)
	return c, os.WriteFile(c.path("counts"), nil, 0o600)
}

func (c *command) remove() { _ = os.RemoveAll(c.dir) }

func (c *command) path(name string) string { return filepath.Join(c.dir, name) }

func (c *command) build() error {
	source, err := filepath.Abs(commandSource)
	if err != nil {
		return err
	}
	original, err := os.ReadFile(filepath.Join(source, "main.go"))
	if err != nil {
		return err
	}
	before, after, found := strings.Cut(string(original), exitCall)
	if !found {
		return fmt.Errorf("%s does not end with %s", commandSource, exitCall)
	}
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": {
		filepath.Join(source, "main.go"):    c.path("main.go"),
		filepath.Join(source, "counted.go"): c.path("counted.go"),
	}})
	err = errors.Join(err,
		os.WriteFile(c.path("main.go"), []byte(before+"os.Exit(counted(app.Main(os.Args[1:])))"+after), 0o600),
		os.WriteFile(c.path("counted.go"), fmt.Appendf(nil, counter, c.path("counts")), 0o600),
		os.WriteFile(c.path("overlay.json"), overlay, 0o600))
	if err != nil {
		return err
	}
	_, err = output(context.Background(), "go", "build", "-C", source, "-overlay", c.path("overlay.json"), "-o", c.path("holdfast"))
	return err
}

// run returns the program's standard output.
func (c *command) run(ctx context.Context, args ...string) (string, error) {
	if err := c.built(); err != nil {
		return "", err
	}
	return output(ctx, c.path("holdfast"), args...)
}

// allocations returns the sum for all processes that have ended.
func (c *command) allocations() (uint64, error) {
	counts, err := os.ReadFile(c.path("counts"))
	var sum uint64
	for count := range strings.FieldsSeq(string(counts)) {
		n, err := strconv.ParseUint(count, 10, 64)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, err
}

func output(ctx context.Context, program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return string(out), nil
}
