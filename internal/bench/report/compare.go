package report

import (
	"fmt"
	"math"
	"strings"
	"text/tabwriter"

	"github.com/holdfast-go/holdfast/internal/bench/stats"
	"github.com/holdfast-go/holdfast/internal/bench/work"
)

// Side is one of two commits that were measured in turn.
type Side struct {
	Commit  string
	Results []work.Result
}

// compared are the numbers that Compare shows.
var compared = []table{
	{workload: "w1", columns: []string{"µs/pair", "client CPU µs", "server CPU µs", "allocs/pair", "B/pair"}},
	{workload: "w2", columns: []string{"pairs/s", "client CPU µs", "server CPU µs", "allocs/pair"}},
	{workload: "w3", columns: []string{"acquisitions/s", "commands/acq"}},
	{workload: "w4", columns: []string{"acquisitions/s", "crossings/s", "hand-over p50 µs", "commands/acq"}},
	{workload: "w5", columns: []string{"client CPU %", "server CPU %", "heap B/lease", "acquired in s"}},
	{workload: "w7", columns: []string{"pairs/s", "p50 µs"}},
	{workload: "w9", columns: []string{"µs/lock", "commands/lock"}},
	{workload: "w11", columns: []string{"acquisitions/s", "statements/acq"}},
	{workload: "w12", columns: []string{"p50 ms", "p99 ms", "pairs/s"}},
	{workload: "w15", columns: []string{"p50 ms", "client CPU µs", "allocs/request"}},
}

// losses are the numbers of W5 that Compare shows for the worst repetition.
var losses = []string{"lost", "expired", "refused"}

// Compare is a table of medians, with the median of the ratios within one
// repetition and the range in which it lies.
func Compare(old, now Side) string {
	a, b := &Page{Results: old.Results}, &Page{Results: now.Results}
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 1, ' ', 0)
	row := func(cells ...any) { fmt.Fprintf(w, strings.Repeat("| %v\t", len(cells))+"|\n", cells...) }
	row("workload", "contestant", "number", "old: "+old.Commit, "new: "+now.Commit, "new/old", "95 %")
	row("---", "---", "---", "---:", "---:", "---:", "---:")
	for _, t := range compared {
		for _, shape := range b.shapes(t.workload) {
			for _, c := range b.contestants(t.workload, shape) {
				for _, column := range t.columns {
					s := series{t.workload, shape, c, column}
					r := ratios(b.values(s), a.values(s))
					low, high := stats.Between(r)
					row(t.workload+", "+shape, c, column, number(a.median(s)), number(b.median(s)),
						number(stats.Median(r)), number(low)+" to "+number(high))
				}
			}
		}
	}
	for _, shape := range b.shapes("w5") {
		for _, c := range b.contestants("w5", shape) {
			for _, loss := range losses {
				s := series{"w5", shape, c, loss}
				row("w5, "+shape, c, loss+", worst run", a.worst(s), b.worst(s), "–", "–")
			}
		}
	}
	_ = w.Flush()
	return text.String()
}

// worst prints the highest value of s, unless a repetition failed.
func (p *Page) worst(s series) string {
	v := p.highest(s)
	if math.IsInf(v, 1) {
		return "failed"
	}
	return number(v)
}
