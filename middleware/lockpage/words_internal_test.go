package lockpage

import (
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

func TestDurationsReadAsPeopleSayThem(t *testing.T) {
	for _, tc := range []struct {
		d            time.Duration
		brief, exact string // exact is "" if it is the same
	}{
		{-time.Second, "<0.1 ms", ""},
		{99 * time.Microsecond, "<0.1 ms", ""},
		{690 * time.Microsecond, "0.6 ms", ""},
		{999 * time.Millisecond, "999 ms", ""},
		{time.Second, "1 s", ""},
		{5590 * time.Millisecond, "5.5 s", ""},
		{59*time.Second + 999*time.Millisecond, "59 s", ""},
		{time.Minute, "1 min", ""},
		{9*time.Minute + 59*time.Second, "9 min 59 s", ""},
		{13*time.Minute + 40*time.Second, "13 min", "13 min 40 s"},
		{time.Hour, "1 h", ""},
		{5*time.Hour + 25*time.Minute + 59*time.Second, "5 h 25 min", ""},
		{51 * time.Hour, "2 days 3 h", ""},
	} {
		t.Run(tc.d.String(), func(t *testing.T) {
			plain := func(s string) string { return strings.ReplaceAll(s, "\u00a0", " ") }
			assert.Equal(t, tc.brief, plain(brief(tc.d)))
			if tc.exact == "" {
				tc.exact = tc.brief
			}
			assert.Equal(t, tc.exact, plain(exact(tc.d)))
		})
	}
}

func TestNumbersAndShares(t *testing.T) {
	assert.Equal(t, []string{"0", "999", "1,000", "1,234,567"}, []string{number(0), number(999), number(1000), number(1234567)})
	assert.Equal(t, []string{"0%", "<0.1%", "0.4%", "31%", "100%"},
		[]string{percent(0, 0), percent(1, 5000), percent(4, 1000), percent(31, 100), percent(7, 7)})
}

// An operator pastes the command into a shell. Whatever the name is, it must arrive as one
// argument and do nothing else.
func TestCopiedCommandsNameTheirLockAndNothingElse(t *testing.T) {
	shells := []string{"sh", "bash", "dash", "zsh", "fish"}
	if !proc.Strict() { // Our own CI has all of them.
		shells = slices.DeleteFunc(shells, func(shell string) bool { _, err := exec.LookPath(shell); return err != nil })
	}
	for _, name := range []string{
		"order/42", "", "-rf", "--token", "a b", "order/$(reboot);", "`id`", "~root", "#no", "a&b|c>d", "=ls", "%1", "a,b", `"x"`,
		"заказ/№ 1024", "*", "%7Bx%7D", "{a,b}", "a=b", "!!", "$HOME", "(x)", "a^b",
	} {
		for _, flags := range []string{"", `--token 7 --prefix=\\'$x\`} {
			want := append([]string{"show", name}, strings.Fields(flags)...)
			if strings.HasPrefix(name, "-") {
				want = append(append([]string{"show"}, strings.Fields(flags)...), "--", name)
			}
			line := command("show", name, strings.Fields(flags))
			for _, shell := range shells {
				t.Run(shell+" "+line, func(t *testing.T) { assert.Equal(t, want, arguments(t, shell, line)) })
			}
		}
	}
}

// arguments returns what a shell hands to the command line tool.
func arguments(t *testing.T, shell, line string) []string {
	path, err := exec.LookPath(shell)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "holdfast"), []byte("#!/bin/sh\nprintf '%s\\n' \"$@\"\n"), 0o700))
	c := exec.Command(path, "-c", line)
	c.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
	c.Env = append(c.Env, "LC_ALL=") // bash warns of a locale that is not installed.
	out, err := c.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
}

func TestNamesThatShellsReadDifferentlyAreEncoded(t *testing.T) {
	for _, name := range []string{
		"it's", `back\slash`, `x\'; touch pwned #`, "x'; touch pwned #\u200b", "invoice/\u202e7", "line\u2028end", "two\nlines", "a\u00a0b", "\U000e0001x", "\xff", "a’;b",
	} {
		line := command("show", name, nil)
		require.Regexp(t, `^holdfast show --encoded '?[\w%/]+'?$`, line)
		decoded, err := url.PathUnescape(arguments(t, "sh", line)[2])
		require.NoError(t, err)
		assert.Equal(t, name, decoded)
	}
}

func TestLongNamesKeepTheirEnd(t *testing.T) {
	n := nameOf("order/" + strings.Repeat("x", 100) + "/tenant-42")
	assert.Equal(t, "/tenant-42", n.Tail)
	assert.Equal(t, n.Whole, n.Head+n.Tail)
	n = nameOf(strings.Repeat("e\u0301", 30)) // a letter is not torn from its accent
	assert.Equal(t, 'e', []rune(n.Tail)[0])
	assert.Equal(t, name{Head: "stock/sku-2217", Whole: "stock/sku-2217", Query: "stock/sku-2217"}, nameOf("stock/sku-2217"))
}
