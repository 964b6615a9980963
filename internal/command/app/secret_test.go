package app_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/command/app"
	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

// output runs holdfast in this process, which is fast enough for thousands of command lines.
func output(t *testing.T, path string, args []string) string {
	f, err := os.Create(path)
	require.NoError(t, err)
	defer f.Close()
	defer func(out, err *os.File) { os.Stdout, os.Stderr = out, err }(os.Stdout, os.Stderr)
	os.Stdout, os.Stderr = f, f
	app.Main(args)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func TestPasswordAtAnyPositionIsNeverPrinted(t *testing.T) {
	addr, random, path := redistest.Start(t).Addr(), seeded.New(), filepath.Join(t.TempDir(), "output")
	t.Setenv("HOLDFAST_STORE", addr)
	pieces := strings.Split("|||||/|7/|?|#|@|:|%|%41| |=|&|,|\"|\\|\n|{|\xff|é", "|")
	piece := func() string { return pieces[random.IntN(len(pieces))] }
	forms := []string{"redis://:%s@%s", "redis://u:%s@%s/0", "redis:/:%s@%s", "u:%s@%s", "--store=redis://:%s@%s", "-u:%s@%s", "--password=%s%.0s", "%[2]s?password=%[1]s"}
	for _, line := range []string{
		"run -w 1 -E 3 --label l --prefix p name -- no-such-program", "once --every 1d name -- no-such-program",
		"job --cron @daily --tz UTC name -- no-such-program", "ls --store " + addr + " --prefix p x*", "show --json --encoded name",
		"show name", "unlock name --token 1", "jobs --check name", "watch --password-file missing name", "check --cacert missing",
		"schema --only fences --schema s --fence-table t", "demo --schema s --key missing", "help run", "completion zsh",
	} {
		words := strings.Fields(line)
		for at := range len(words) + 1 {
			for i := range 2 * len(forms) { // Each form is inserted, and replaces a word.
				secret := fmt.Sprintf(forms[i/2], piece()+"hush"+piece()+"hush"+piece(), addr)
				args := slices.Concat(words[:at], []string{secret}, words[min(at+i%2, len(words)):])
				require.NotContains(t, strings.ToLower(output(t, path, args)), "hush", "%q", args)
			}
		}
	}
}

func TestServerThatQuotesThePasswordIsNotQuoted(t *testing.T) {
	s := redistest.Start(t, "--rename-command", "AUTH", "other-auth", "--rename-command", "HELLO", "other-hello")
	for _, verb := range []string{"ls", "check"} {
		out, _ := clitest.Command(verb, "--store", ":hush@"+s.Addr()).CombinedOutput()
		require.Contains(t, string(out), "unknown command")
		require.NotContains(t, string(out), "hush")
	}
}
