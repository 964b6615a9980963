package look

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// ls lists the locks that match, those with most waiting first.
func (c *command) ls(ctx context.Context) (int, error) {
	matches := pattern(c.arg)
	all, matching := map[string]bool{}, []string{}
	said, wipe := time.Now(), ""
	err := c.store.List(ctx, func(h guard.State) bool {
		if !all[h.Name] && matches(h.Name) {
			matching = append(matching, h.Name)
		}
		all[h.Name] = true
		if time.Since(said) > time.Second/5 {
			said, wipe = time.Now(), "\r"+strings.Repeat(" ", 40)+"\r"
			fmt.Fprintf(c.hints, "\r%d locks so far", len(all))
		}
		return true
	})
	fmt.Fprint(c.hints, wipe)
	if err != nil {
		return cli.OK, err
	}
	locks, err := c.lookAtAll(ctx, matching)
	if err != nil {
		return cli.OK, err
	}
	slices.SortFunc(locks, func(a, b lock) int {
		return slices.Compare(
			[]int64{-int64(len(a.line)), rests(a), -int64(held(a.holders[0]))},
			[]int64{-int64(len(b.line)), rests(b), -int64(held(b.holders[0]))})
	})
	if c.json {
		for _, l := range locks {
			if err := l.writeJSON(c.out); err != nil {
				return cli.Failed, err
			}
		}
		return cli.OK, nil
	}
	c.table(locks)
	fmt.Fprintf(c.hints, "%d of %d locks.", len(locks), len(all))
	if len(locks) > 0 {
		fmt.Fprint(c.hints, " Next: ", c.offer("show", locks[0].name))
	}
	fmt.Fprintln(c.hints)
	return cli.OK, nil
}

// rests is 1 for a lock that nobody holds, and 0 for others.
func rests(l lock) int64 {
	if l.holders[0].Rests {
		return 1
	}
	return 0
}

// pattern returns what matches a name.
func pattern(p string) func(name string) bool {
	p = strings.NewReplacer(`\*`, ".*", `\?`, ".", "%2A", `\*`, "%3F", `\?`).Replace(regexp.QuoteMeta(strings.ToValidUTF8(p, "\uFFFD")))
	return regexp.MustCompile("(?s)^(?:" + p + ")$").MatchString
}

const (
	fewAtOnce, manyAtOnce = 16, 256

	// Each look that takes less than quickLook allows one more concurrent look. That leaves a margin to the 10 s of a request.
	quickLook = 2 * time.Second
)

// lookAtAll returns those that are still taken. It begins with a few at a time, since their saved values may be large and the
// link slow. It takes them in a random order, so that the first are typical of the rest.
func (c *command) lookAtAll(ctx context.Context, names []string) ([]lock, error) {
	locks := make([]lock, len(names))
	askers, asking := errgroup.WithContext(ctx)
	askers.SetLimit(c.namesAtOnce())
	turns := make(chan struct{}, len(names)*2+fewAtOnce) // A look takes one element, and gives back one or two.
	for range fewAtOnce {
		turns <- struct{}{}
	}
	for _, i := range rand.Perm(len(names)) {
		<-turns
		if asking.Err() != nil {
			break
		}
		askers.Go(func() (err error) {
			began := time.Now()
			locks[i], err = c.look(asking, names[i])
			turns <- struct{}{}
			if time.Since(began) < quickLook {
				turns <- struct{}{}
			}
			return err
		})
	}
	if err := askers.Wait(); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(locks, func(l lock) bool { return len(l.holders) == 0 }), context.Cause(ctx)
}

// namesAtOnce returns the most names that are looked at concurrently. Unless they share round trips,
// requests queue for a connection, and on a slow link reach their time limit there.
func (c *command) namesAtOnce() int {
	if c.sharesRoundTrips {
		return manyAtOnce
	}
	return fewAtOnce
}

// table writes a line for each holder; texts stand left, numbers right.
func (c *command) table(locks []lock) {
	if len(locks) == 0 {
		return
	}
	rows := [][]string{{"LOCK", "HELD BY", "FOR", "ENDS IN", "WAITING", ""}}
	const runColumn = 5 // It has a heading only if there is a job.
	for _, l := range locks {
		if l.run != nil {
			rows[0][runColumn] = "LAST RUN"
		}
		for _, h := range l.holders {
			left := ""
			if h.RetryIn > 0 {
				left = short(h.RetryIn)
			}
			age := cmp.Or(short(held(h)), "unknown")
			rows = append(rows, []string{c.fit(plain(l.name)), c.fit(who(h)), age, left, strconv.Itoa(len(l.line)), l.run.summary()})
		}
	}
	widths := make([]int, len(rows[0]))
	for _, row := range rows {
		for i, text := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(text))
		}
	}
	for _, row := range rows {
		for i, text := range row {
			gap := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(text))
			if i < 2 || i == runColumn {
				row[i] = text + gap
			} else {
				row[i] = gap + text
			}
		}
		_, _ = io.WriteString(c.out, strings.TrimRight(strings.Join(row, "  "), " ")+"\n")
	}
}

// fit cuts a text to what a terminal has room for. Names differ at their end.
func (c *command) fit(s string) string {
	const most = 40
	if r := []rune(s); !c.wide && len(r) > most {
		return "…" + string(r[len(r)-most+1:])
	}
	return s
}
