//go:build jobtrace

// Package jobtrace_test plays seeded fleets in virtual time, and compares everything that the store, the observers
// and the callers see with the traces of another commit. See compare.sh.
package jobtrace_test

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/runs"
)

var (
	first   = flag.Int("first", 0, "the first seed")
	seeds   = flag.Int("seeds", 1000, "the number of seeds")
	write   = flag.String("write", "", "the file that gets a hash of each trace")
	against = flag.String("against", "", "the file of hashes to compare with")
	all     = flag.Bool("all", false, "go on after a difference")
	show    = flag.Bool("show", false, "print the traces")
)

func TestPlays(t *testing.T) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	var want string
	if *against != "" {
		text, err := os.ReadFile(*against)
		require.NoError(t, err)
		want = "\n" + string(text)
	}
	var hashes strings.Builder
	lines := 0
	for seed := *first; seed < *first+*seeds; seed++ {
		var text string
		synctest.Test(t, func(t *testing.T) { text = play(t, uint64(seed)) })
		if *show {
			fmt.Print(text)
		}
		lines += strings.Count(text, "\n")
		hash := fmt.Sprintf("%d %x\n", seed, sha256.Sum256([]byte(text)))
		hashes.WriteString(hash)
		if *against != "" && !strings.Contains(want, "\n"+hash) {
			t.Errorf("seed %d differs", seed)
			if !*all {
				return
			}
		}
	}
	fmt.Println(lines, "lines")
	if *write != "" {
		require.NoError(t, os.WriteFile(*write, []byte(hashes.String()), 0o644))
	}
}

// trace has one stream for each series of events whose order is fixed. Streams are merged by time and name.
type trace struct {
	mu    sync.Mutex
	lines []line
}

type line struct {
	at           time.Time
	stream, text string
}

func (tr *trace) note(stream, format string, args ...any) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.lines = append(tr.lines, line{time.Now(), stream, fmt.Sprintf(format, args...)})
}

func (tr *trace) String() string {
	slices.SortStableFunc(tr.lines, func(a, b line) int { return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.stream, b.stream)) })
	var text strings.Builder
	for _, l := range tr.lines {
		fmt.Fprintln(&text, l.at.UTC().Format("02 15:04:05.000000000"), l.stream, l.text)
	}
	return text.String()
}

var stack = regexp.MustCompile(`\n\nstack:\n(?s:.*?)created by .*\n.*\n`)

// describe returns the text of err without a panic's stack, and what it matches.
func describe(err error) string {
	if err == nil {
		return "nil"
	}
	matches := []bool{runs.LostLock(err, "report")}
	for _, target := range []error{guard.ErrHeld, guard.ErrLost, guard.ErrClosed, guard.ErrUnavailable, guard.ErrInvalid, errWork} {
		matches = append(matches, errors.Is(err, target))
	}
	return fmt.Sprintf("%T %q %v", err, stack.ReplaceAllString(err.Error(), " STACK "), matches)
}
