//go:build unix

package run

import (
	"os"
	"strconv"

	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// describe puts into the environment what the command gets to know about its lock.
func (l lease) describe() {
	token := strconv.FormatInt(int64(l.token), 10)
	held := cli.LocksAround()
	held.Add(l.name, token)
	for key, value := range map[string]string{
		"HOLDFAST_NAME":  l.name,
		"HOLDFAST_TOKEN": token,
		"HOLDFAST_UNTIL": l.until().UTC().Format("2006-01-02T15:04:05.000Z07:00"),
		cli.EnvHeld:      held.Encode(),
	} {
		_ = os.Setenv(key, value) // names have no NUL
	}
	if l.token == 0 { // A shared holder has none, and must not use that of an outer lock.
		_ = os.Unsetenv("HOLDFAST_TOKEN")
	}
}
