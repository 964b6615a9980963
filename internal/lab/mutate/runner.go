package mutate

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

// Runner runs the tests that mutants name. It is not safe for concurrent use.
type Runner struct {
	Root  string        // the tree to mutate
	Limit time.Duration // for one test, without the time to build it

	passes [][]string // tests that pass on the unbroken code
}

var (
	passed = regexp.MustCompile(`(?m)^--- PASS: `)
	failed = regexp.MustCompile(`(?m)^(--- FAIL|panic|fatal error): `)
)

// Try returns nil if m's test passes on the unbroken code and fails on the mutant.
func (r *Runner) Try(ctx context.Context, m Mutant) error {
	dir, err := os.MkdirTemp("", "mutant-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	overlay, err := m.Overlay(r.Root, dir)
	if err != nil {
		return fmt.Errorf("DOES NOT APPLY: %w", err)
	}
	if !slices.ContainsFunc(r.passes, func(test []string) bool { return slices.Equal(test, m.Test) }) {
		if out, ok := r.test(ctx, m, ""); !ok || !passed.MatchString(out) || strings.Contains(out, "no tests to run") {
			return fmt.Errorf("DOES NOT PASS UNBROKEN: %s\n%s", m.Name, out)
		}
		r.passes = append(r.passes, m.Test)
	}
	if out, err := r.compile(ctx, m, overlay); err != nil {
		return fmt.Errorf("DOES NOT COMPILE: %s: %w\n%s", m.Name, err, out)
	}
	switch out, ok := r.test(ctx, m, "'"+overlay+"'"); {
	case ok:
		return fmt.Errorf("NOT NOTICED: %s (%s)", m.Rule, m.Name)
	case strings.Contains(out, "panic: test timed out"): // A busy machine could do that to any test.
		return fmt.Errorf("DOES NOT END: %s\n%s", m.Name, out)
	case !failed.MatchString(out):
		return fmt.Errorf("DOES NOT COMPILE: %s\n%s", m.Name, out)
	}
	return nil
}

// compile builds the packages that m changes. A test that builds them itself would report a typo as
// its own failure.
func (r *Runner) compile(ctx context.Context, m Mutant, overlay string) (out []byte, err error) {
	for _, e := range m.edits {
		if err == nil && filepath.Ext(e.file) == ".go" {
			dir := filepath.Join(r.Root, filepath.Dir(e.file))
			out, err = exec.CommandContext(ctx, "go", "build", "-C", dir, overlay, "-o", os.DevNull).CombinedOutput()
		}
	}
	return out, err
}

// test runs the long tier. It passes goFlags in the environment, so that they also apply to programs
// that the test builds. The compiler and the linker yield to tests that are running.
func (r *Runner) test(ctx context.Context, m Mutant, goFlags string) (out string, ok bool) {
	args := []string{"test", ".", "-count=1", "-vet=off", "-toolexec=nice", "-failfast", "-v", "-timeout=" + r.Limit.String()}
	cmd := exec.CommandContext(ctx, "go", append(args, m.Test[1:]...)...)
	cmd.Dir = filepath.Join(r.Root, m.Test[0])
	cmd.Env = append(cmd.Environ(), tier.EnvLong+"=1", "GOFLAGS="+os.Getenv("GOFLAGS")+" "+goFlags)
	text, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Sprintf("%s%v", text, err), false
	}
	return string(text), true
}
