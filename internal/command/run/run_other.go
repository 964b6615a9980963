//go:build !unix

package run

import (
	"os"

	"github.com/holdfast-go/holdfast/internal/command/cli"
)

type terminal struct{}

// Without signals a command could not be asked to end when its lease is lost. Half of the
// promise would be worse than none.
func (o options) run() int {
	return cli.Fail(os.Stderr, cli.Usage, "%s: not on this system: a command could not be ended in order "+
		"when its lease is lost. Run it on Linux, macOS, BSD or under WSL; "+
		"a Go program can use guard.Do on any system, and holdfast demo works here too", o.verb())
}

// Watchdog is never started on this system.
func Watchdog([]string) int { return cli.Usage }
