package lockpage

import (
	"cmp"
	"strings"
	"time"
)

// bars is a table of calls with a bar for each.
type bars struct {
	Kind  string // "now" of those who hold and wait, "leases", or "past" of one lock
	Ticks []string
	Rows  []bar
}

type bar struct {
	Who, More  string
	Bold       bool
	Waited     string
	For        string
	Wait, Hold string // paths
	Label      string // for screen readers, where the numbers of the row do not say it
}

// waitBars draws the holders, and below them those who wait: stairs if the lock goes round, a wall
// if it is stuck.
func waitBars(now time.Time, l *seen) *bars {
	holders := l.holders[:min(len(l.holders), maxBars)]
	var longest time.Duration
	for _, g := range holders {
		longest = max(longest, g.heldFor(now))
	}
	for _, w := range l.waits {
		longest = max(longest, now.Sub(w.since))
	}
	scale := ago(max(longest, time.Second))
	b := &bars{Kind: "now", Ticks: scale.Ticks}
	for _, g := range holders {
		held := g.heldFor(now)
		row := bar{Who: holderName(g), Bold: true, For: exact(held), Hold: thick(scale.x(held), 1000), Label: "held for " + g.length(now)}
		if !g.isDated() {
			row.For = atLeast(held)
		}
		b.Rows = append(b.Rows, row)
	}
	for i, w := range l.waits {
		if i == maxBars-1 {
			break
		}
		waited := now.Sub(w.since)
		row := bar{Who: "this process", For: exact(waited), Wait: thin(scale.x(waited), 1000), Label: "waits for " + brief(waited)}
		switch {
		case w.trace != "" && w.trace == l.holder().trace:
			row.More = "in the same trace"
		case w.inside != "":
			row.More = "for " + visible(w.inside)
		}
		b.Rows = append(b.Rows, row)
	}
	return b
}

// restOfLine names the holders and waiters that have no bar.
func restOfLine(l *seen) string {
	var parts []string
	if more := len(l.holders) - maxBars; more > 0 {
		parts = append(parts, "and "+number(more)+" more "+plural(more, "holder", "holders"))
	}
	if more := l.waiting - min(len(l.waits), maxBars-1); more > 0 {
		parts = append(parts, "and "+number(more)+" more "+plural(more, "call", "calls")+" of this process")
	}
	switch {
	case len(l.queue) == 0:
	case l.waiting > 0:
		parts = append(parts, "then "+l.others())
	default:
		parts = append(parts, "in the queue: "+l.others())
	}
	if len(parts) == 0 {
		return ""
	}
	return strings.Join(parts, ", ") + "."
}

// others names the first of the other processes in the queue.
func (l *seen) others() string {
	var labels []string
	for _, q := range l.queue {
		labels = append(labels, cmp.Or(visible(q.label), "another process"))
	}
	return firstOf(labels)
}

// leaseBars shows when the leases of this process end unless the service comes back.
func leaseBars(s *snapshot) *bars {
	shown := s.leases[:min(len(s.leases), maxBars)]
	scale := ahead(shown[len(shown)-1].until.Sub(s.now))
	b := &bars{Kind: "leases", Ticks: scale.Ticks}
	for _, l := range shown {
		left := max(0, l.until.Sub(s.now))
		b.Rows = append(b.Rows, bar{Who: visible(l.name), For: brief(left), Hold: thick(0, scale.x(scale.whole-left))})
	}
	return b
}

// pastBars draws the last calls of one lock.
func pastBars(s *snapshot, l *seen) *bars {
	now := s.now.Sub(s.start)
	if len(l.past) == 0 {
		return nil
	}
	first := l.past[0].ended // what it waited before that may be cut off
	if first == 0 {
		first = l.past[0].began
	}
	scale := ago(now - min(first, now-time.Second))
	b := &bars{Kind: "past", Ticks: scale.Ticks}
	for _, c := range l.past {
		end := c.ended
		if end == 0 {
			end = now
		}
		got := c.granted
		if got == 0 {
			got = end
		}
		row := bar{Who: "call", Waited: exact(got - c.began), Wait: thin(scale.x(now-c.began), scale.x(now-got))}
		switch {
		case c.leads:
			row.Who = "call of Lead"
		case c.inside != "":
			row.Who = "for " + visible(c.inside)
		}
		if c.granted > 0 {
			row.For, row.Hold = exact(end-c.granted), thick(scale.x(now-c.granted), scale.x(now-end))
		}
		b.Rows = append(b.Rows, row)
	}
	return b
}
