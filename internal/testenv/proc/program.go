package proc

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/holdfast-go/holdfast/internal/testenv/environ"
)

// ErrMissing reports that a program is not installed.
var ErrMissing = errors.New("not installed")

// Program returns the path of a program, or an error such as [ErrMissing].
type Program func() (path string, err error)

// Find returns the program with this path, or with this name in PATH or else in one of the folders.
// A folder may be a pattern, whose last match counts. The advice says how to install the program.
func Find(name, advice string, folders ...string) Program {
	return func() (string, error) {
		if path, err := exec.LookPath(name); err == nil {
			return filepath.Abs(path) // A server runs in another folder.
		}
		for _, folder := range folders {
			if found, _ := filepath.Glob(filepath.Join(folder, name)); len(found) > 0 {
				return slices.Max(found), nil
			}
		}
		return "", fmt.Errorf("%s is %w; %s", name, ErrMissing, advice)
	}
}

// Cached returns a program that ".ci/setup step" installs into the user's cache.
func Cached(name, step string) Program {
	cache := os.Getenv("XDG_CACHE_HOME")
	if cache == "" {
		cache = filepath.Join(os.Getenv("HOME"), ".cache")
	}
	return Find(filepath.Join(cache, "holdfast", name, "bin", name), "run .ci/setup "+step)
}

// Output runs the program for a short answer, such as its version.
func (p Program) Output(args ...string) (string, error) {
	path, err := p()
	if err != nil {
		return "", err
	}
	out, err := exec.Command(path, args...).Output()
	return string(out), err
}

// Require returns the path of the program, or ends the test as [Check] does.
func (p Program) Require(t testing.TB) string {
	t.Helper()
	path, err := p()
	Check(t, err)
	return path
}

// EnvStrict names the variable that turns a missing server, tool or privilege from a skip into a
// failure. Our own CI sets it. The usual variable CI is also set on machines that lack the tools.
const EnvStrict = "HOLDFAST_TEST_STRICT"

// Strict reports whether [EnvStrict] is set.
func Strict() bool { return environ.Enabled(EnvStrict) }

var warnOnce sync.Once

// Check ends the test if err is not nil. [ErrMissing] only skips it, with one line on stderr for
// each test binary, unless [EnvStrict] is set.
func Check(t testing.TB, err error) {
	t.Helper()
	if errors.Is(err, ErrMissing) && !Strict() {
		warnOnce.Do(func() {
			fmt.Fprintf(os.Stderr, "\n*** SKIPPING EVERY TEST THAT NEEDS A SERVER THAT IS MISSING: %v\n\n", err)
		})
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
}
