package main

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/language"
	"golang.org/x/text/message"
)

// row is a feature at one size.
type row struct {
	feature feature
	size    size
	costs   map[storeName]cost
}

// page is the result of a run.
type page struct {
	rows     []*row
	stores   []storeName
	versions []string // of the stores
	machine  string
	trip     time.Duration
}

// figure is one part of a cost.
type figure struct {
	name string
	of   func(cost) int
}

var (
	roundTrips   = figure{"Round trips", func(c cost) int { return c.roundTrips }}
	allocations  = figure{"Allocations", func(c cost) int { return c.allocations }}
	microseconds = figure{"Microseconds", func(c cost) int { return int(c.took.Microseconds()) }}
)

// goal is the most that a figure should be on PostgreSQL.
type goal struct {
	feature string
	n       int
	figure  figure
	most    int
}

var goals = []goal{
	{fencedTransactionName, 100, roundTrips, 12},
	{listName, 10_000, roundTrips, 250},
	{"`Do`", 1, allocations, 160},
}

const introduction = `# What each feature costs

Each row is one use of a feature with default options and empty work, on names that nobody else wants. "100 at once" are 100 concurrent
calls of one process, each with a name of its own, and the figures are those of all together. The benchmark's README has
[the method](../../internal/bench/README.md#the-cost-of-each-feature).

- Measured by ` + "`make features`" + ` on %s/%s with %s, %s.
- The servers are %s.
- Round trips are counted across a link of %v. Times are from loopback, and compare only with each other.
`

func (p *page) markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, introduction, runtime.GOOS, runtime.GOARCH, runtime.Version(), p.machine, strings.Join(p.versions, ", "), p.trip)
	p.writeGoals(&b)
	for _, f := range []figure{roundTrips, allocations, microseconds} {
		p.writeTable(&b, f)
	}
	return b.String()
}

// writeGoals writes nothing unless a goal was measured.
func (p *page) writeGoals(b *strings.Builder) {
	var lines strings.Builder
	for _, g := range goals {
		for _, r := range p.rows {
			c, measured := r.costs[onPostgres]
			if measured && r.feature.name == g.feature && r.size.n == g.n {
				writeCells(&lines, g.feature, r.size.String(), g.figure.name, grouped(g.figure.of(c)), strconv.Itoa(g.most), g.verdict(c))
			}
		}
	}
	if lines.Len() > 0 {
		b.WriteString("\n## Goals on PostgreSQL\n\n| Feature | Size | Figure | Result | Goal | Verdict |\n|---|---|---|---:|---:|---|\n" + lines.String())
	}
}

func (g goal) verdict(c cost) string {
	if g.figure.of(c) > g.most {
		return "missed"
	}
	return "met"
}

func (p *page) writeTable(b *strings.Builder, f figure) {
	heading := []string{"Feature", "Size"}
	for _, store := range p.stores {
		heading = append(heading, string(store))
	}
	b.WriteString("\n## " + f.name + "\n\n")
	writeCells(b, heading...)
	b.WriteString("|---|---|" + strings.Repeat("---:|", len(p.stores)) + "\n")
	for _, r := range p.rows {
		cells := []string{r.feature.name, r.size.String()}
		for _, store := range p.stores {
			cell := "–"
			if c, measured := r.costs[store]; measured {
				cell = grouped(f.of(c))
			}
			cells = append(cells, cell)
		}
		writeCells(b, cells...)
	}
}

func writeCells(b *strings.Builder, cells ...string) {
	b.WriteString("| " + strings.Join(cells, " | ") + " |\n")
}

// grouped writes n with commas between the thousands.
func grouped(n int) string { return message.NewPrinter(language.English).Sprint(n) }
