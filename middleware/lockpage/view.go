package lockpage

import (
	"fmt"
	"hash/fnv"
	"runtime/debug"
	"strings"
	"time"
	"unicode"
)

// view is what the template writes.
type view struct {
	Self    string
	Service string
	Silent  bool // the service does not answer, or refuses the page
	Clock   string
	Time    string // Clock with the date
	Crowded string // why this viewer gets fewer updates
	Find    string
	Found   string // It leads to the results of a search, which a long story pushes off the screen.
	One     bool   // the page is about one lock
	Story   story
	Losses  []lossRow
	Jobs    *jobTable
	Runs    []runRow // of one job
	List    *list
	Classes []classRow
	Footer  []string
}

// list is the table of locks.
type list struct {
	What, More string
	Bare       bool // work ran on without its lock
	Local      bool // The page knows only the waiters of this process.
	All        *row
	Rows       []row
}

type lossRow struct {
	Key             int
	Name            name
	When, Why, Then string
	Runs            bool
}

type classRow struct {
	Label string
	Cells []string
}

// name is a lock's name of which the end stays visible where there is no room for all.
type name struct{ Head, Tail, Whole, Query string }

func nameOf(s string) name {
	n := name{Whole: visible(s), Query: s}
	letters := []rune(n.Whole)
	cut := len(letters)
	if cut > 25 {
		cut -= 10
		for cut > 1 && unicode.IsMark(letters[cut]) { // keep a letter and its accents together
			cut--
		}
	}
	n.Head, n.Tail = string(letters[:cut]), string(letters[cut:])
	return n
}

// show turns a snapshot into what is to be seen.
func show(s snapshot, q query) view {
	v := view{Self: visible(s.self), Find: q.part, Footer: footer(&s)}
	v.Clock, v.Time = s.now.UTC().Format(time.TimeOnly), s.now.UTC().Format(time.DateTime)
	v.Service, v.Silent = s.service.say(s.now)
	if s.one != nil {
		v.One, v.Story = true, tellOne(&s, s.one)
		if s.jobs.one != nil {
			v.Runs = s.jobs.one.history(s.now)
		}
		return v
	}
	v.Story, v.Jobs = tell(&s), s.jobTable()
	if q.part != "" {
		v.Found = "Found " + count(s.found, "lock") + " and " + count(s.jobs.found, "job")
	}
	for _, l := range s.losses {
		v.Losses = append(v.Losses, lossRow{
			Key: l.serial, Name: nameOf(l.name),
			When: brief(s.now.Sub(l.at)) + " ago", Why: l.why(), Then: l.then(s.now), Runs: l.runsOn(s.now),
		})
	}
	if s.used || s.known > 0 || q.part != "" {
		v.List = s.list(q)
	}
	for _, c := range s.classes {
		v.Classes = append(v.Classes, c.row())
	}
	return v
}

func (s *service) say(now time.Time) (text string, isBad bool) {
	switch {
	case !s.known:
		return "", false
	case s.failed > 0:
		return "Lock store does not answer, since " + clock(s.since, now), true
	case s.err != nil:
		return "Lock store answers in " + brief(s.took) + ", with an error", true
	}
	return "Lock store answers in " + brief(s.took), false
}

// list makes the rows. Locks that are held by calls that wait for the lock of the headline are
// part of its story already.
func (s *snapshot) list(q query) *list {
	t := &list{What: fmt.Sprintf("%s held or used in the last 5 minutes", number(s.known)), Local: s.doubt.isLasting()}
	troubled := ""
	if found := troubles(s); len(found) > 0 && found[0].lock != nil {
		troubled = found[0].lock.name
	}
	behind, most := 0, time.Duration(0)
	for i := range s.locks {
		l := &s.locks[i]
		most = max(most, l.longest)
		isBehindHeadline := troubled != "" && l.behind == troubled
		hasWaiters := l.waiting+len(l.queue) > 0
		if q.part == "" && isBehindHeadline && !hasWaiters {
			behind++
			continue
		}
		r := l.row(s)
		t.Bare = t.Bare || r.Picture.Bare != ""
		t.Rows = append(t.Rows, r)
	}
	switch {
	case q.part != "":
		t.What = fmt.Sprintf("%s with “%s” in the name", number(s.found), visible(q.part))
	case s.known > len(s.locks):
		t.What = fmt.Sprintf("the %d with most waiting, of %s", len(s.locks), number(s.known))
		t.More = number(s.known-len(s.locks)) + " more had less waiting. Find one by its name, above."
		t.All = &row{State: number(s.held) + " held", Waiting: some(s.waiting), Longest: longest(most), Picture: drawAll(s.all)}
		if s.doubt != "" {
			t.All.State = "at least " + t.All.State
		}
	case s.service.down() && !s.service.seen.IsZero():
		t.What = "as known here; other processes as of " + clock(s.service.seen, s.now)
	}
	if behind > 0 {
		t.More = strings.TrimSpace(fmt.Sprintf("%s more %s held by calls that wait for %s. %s",
			number(behind), plural(behind, "lock is", "locks are"), visible(troubled), t.More))
	}
	return t
}

// key makes a part of an element's id from any text.
func key(name string) string {
	h := fnv.New64a()
	h.Write([]byte(name))
	return fmt.Sprintf("%x", h.Sum64())
}

func some(n int) string {
	if n == 0 {
		return ""
	}
	return number(n)
}

func longest(d time.Duration) string {
	if d < time.Millisecond {
		return ""
	}
	return brief(d)
}

func (c *class) row() classRow {
	lengths := func(l *lengths, share float64) string {
		if l.count() == 0 {
			return "–"
		}
		return brief(l.quantile(share))
	}
	label := c.label
	if label == "" {
		label = "no class"
	}
	return classRow{label, []string{
		number(int(c.calls)), percent(c.waited, c.calls), lengths(&c.wait, 0.5), lengths(&c.wait, 0.99),
		lengths(&c.hold, 0.5), lengths(&c.hold, 0.99), number(int(c.gaveUp)),
	}}
}

func footer(s *snapshot) []string {
	since := "Counting since " + clock(s.start, s.now) + "."
	if s.now.Sub(s.start) > window {
		since += " Timelines go back 5 minutes."
	}
	texts := []string{since, "Read only"}
	if v := version(); v != "" {
		texts = append(texts, "holdfast "+v)
	}
	return texts
}

// version is that of this module in the program, "" if it is unknown.
func version() string {
	const module = "github.com/holdfast-go/holdfast"
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, m := range info.Deps {
		if m.Path == module && strings.HasPrefix(m.Version, "v") && m.Version != "v0.0.0" {
			return m.Version
		}
	}
	return ""
}
