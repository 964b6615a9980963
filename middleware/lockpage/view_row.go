package lockpage

import (
	"strings"
	"time"
	"unicode/utf8"

	"github.com/holdfast-go/holdfast/internal/runs"
)

// row is a lock in the list.
type row struct {
	Key     string
	Name    name
	By, For string // the holder, and for how long
	State   string // if nobody holds it, or too many in turns
	Bad     bool
	Waiting string // calls of this process
	Queued  string // other processes
	Longest string
	Picture picture
}

// IsLong reports whether State may be cut off, and so needs a tooltip.
func (r row) IsLong() bool { return utf8.RuneCountInString(r.State) > 28 }

func (l *seen) row(s *snapshot) row {
	trouble, _ := l.judge(s.now)
	r := row{
		Key: key(l.name), Name: nameOf(l.name), Waiting: some(l.waiting), Longest: longest(l.longest),
		Bad: trouble != fine, Picture: l.draw(s.now, s.losses),
	}
	isQueueUnknown := l.queueDoubt != "" && !l.queueDoubt.isLasting()
	mayHaveQueue := l.doubt != "" || l.holder() != nil && !l.holder().rests
	switch {
	case len(l.queue) > 0:
		r.Queued = number(len(l.queue)) + " queued"
	case isQueueUnknown && l.waiting > 0:
		r.Waiting = "≥\u00a0" + r.Waiting
	case isQueueUnknown && mayHaveQueue:
		r.Waiting = "?"
	}
	if waited := l.queuedFor(); l.queueWaits() && waited > max(l.longest, time.Second) {
		r.Longest = atLeast(waited)
	}
	r.By, r.For, r.State = l.state(s.now)
	run := l.currentRun()
	mayBeOutdated := l.doubt != "" && !l.doubt.isLasting()
	if text := runSummary(run, s.now); text != "" && !mayBeOutdated {
		r.By, r.For, r.State, r.Bad = "", "", text, run.State != runs.Succeeded
	}
	if l.earlier != nil {
		r.By, r.For, r.State, r.Bad = "", "", "running; "+runSummary(l.earlier, s.now), true
	}
	return r
}

// state says who holds the lock and for how long, or what else is to be said. Whoever holds it
// for less than a second is not worth a name.
func (l *seen) state(now time.Time) (by, length, other string) {
	g := l.holder()
	switch {
	case l.isInTurns(now):
		return "", "", "in turns, " + brief(l.each) + " each"
	case g == nil:
		return "", "", l.vacancy()
	case l.doubt != "":
		return "", "", "not known; was: " + g.description(now)
	case g.rests:
		return "", "", g.description(now)
	case len(l.holders) > 1:
		return count(len(l.holders), "holder"), "", ""
	case !g.isDated():
		return g.label(), atLeast(g.heldFor(now)), ""
	case g.heldFor(now) > 0:
		return g.label(), brief(g.heldFor(now)), ""
	}
	return g.label(), "", ""
}

// isInTurns reports whether the calls of this process pass the lock on too quickly to name a holder.
func (l *seen) isInTurns(now time.Time) bool {
	if l.each == 0 || len(l.holders) > 1 {
		return false
	}
	if g := l.holder(); g != nil {
		return g.isDated() && g.heldFor(now) > 0 && g.heldFor(now) < time.Second
	}
	return l.idle < time.Second
}

// vacancy describes a lock of which no holder is known.
func (l *seen) vacancy() string {
	switch {
	case l.doubt.isLasting():
		return "not held here"
	case l.doubt != "":
		return "not known"
	case l.waiting+len(l.queue) > 0:
		return "changing hands"
	case l.idle >= time.Second:
		return "free, last call " + brief(l.idle) + " ago"
	}
	return "free"
}

func (g *grant) description(now time.Time) string {
	switch {
	case g.cached:
		return "cached result, free in " + brief(g.until.Sub(now))
	case g.rests:
		return "cool-down, free in " + brief(g.until.Sub(now))
	}
	return "held by " + g.label()
}

// label names a holder inside a sentence.
func (g *grant) label() string {
	if g.here || g.foreign || g.by == "" {
		return strings.ToLower(holderName(g)[:1]) + holderName(g)[1:]
	}
	return visible(g.by)
}
