package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-go/holdfast/internal/bench/work"
)

// table is how a workload is shown: the first column is the one that is compared. If its shapes have different
// contestants, base names one for each, separated by spaces.
type table struct {
	workload, title, base string
	columns               []string
}

var tables = []table{
	{"w1", "W1: a free lock, one goroutine", "floor", []string{
		"µs/pair", "p50 µs", "p99 µs", "allocs/pair", "B/pair", "commands/pair", "round trips", "B sent", "B received", "server CPU µs", "client CPU µs",
	}},
	{"w2", "W2: many goroutines, each with a lock of its own", "floor", []string{
		"pairs/s", "p50 µs", "p99 µs", "max µs", "commands/pair", "allocs/pair", "server CPU µs", "client CPU µs",
	}},
	{"w3", "W3: one lock, many goroutines of one process", "floor", []string{
		"acquisitions/s", "changes/s", "held %", "hand-over p50 µs", "hand-over p99 µs", "wait p50 ms", "wait p99 ms", "longest wait ms", "commands/acq",
		"Jain", "fewest", "most", "two holders", "errors", "orphans",
	}},
	{"w4", "W4: one lock, four processes", "floor", []string{
		"crossings/s", "acquisitions/s", "hand-over p50 µs", "hand-over p99 µs", "wait p50 ms", "wait p99 ms", "longest wait ms", "commands/acq",
		"Jain", "Jain of processes", "fewest", "most", "server CPU %", "two holders", "errors", "orphans",
	}},
	{"w5", "W5: held leases, renewed", "floor", []string{
		"client CPU %", "server CPU %", "commands/s", "renewals per TTL/3", "goroutines", "heap B/lease", "stack B/lease", "acquired in s",
		"peak heap MB", "peak goroutines", "held", "refused", "lost", "expired", "never acquired",
	}},
	{"w6", "W6: a majority of five servers", "redsync-5", []string{
		"pair p50 µs", "acquire p50 µs", "acquire p99 µs", "longest acquire ms", "release p50 µs", "release p99 µs", "pairs", "errors",
		"release errors", "orphans", "B/pair", "server CPU µs", "client CPU µs",
	}},
	{"w7", "W7: locks in PostgreSQL", "pg-row", []string{"pairs/s", "p50 µs", "p99 µs", "max µs"}},
	{"w8", "W8: locks in etcd", "etcd-mutex", []string{"pairs/s", "p50 µs", "p99 µs", "max µs"}},
	{"w9", "W9: names as programs use them", "floor", []string{"µs/lock", "commands/lock", "p99 µs", "max µs"}},
	{"w10", "W10: locks in MySQL", "mysql-row", []string{"pairs/s", "p50 µs", "p99 µs", "max µs"}},
	{"w11", "W11: one lock in MySQL, many processes", "mysql-row", []string{
		"crossings/s", "acquisitions/s", "statements/acq", "hand-over p50 µs", "wait p99 ms", "Jain of processes", "two holders", "errors",
	}},
	{"w12", "W12: a service across a link", "floor", []string{"p50 ms", "p99 ms", "max ms", "pairs/s", "commands/pair", "client CPU µs", "two holders"}},
	{"w13", "W13: one name on three servers across a link", "holdfast", []string{
		"p99 ms", "p50 ms", "max ms", "pairs/s", "commands/pair", "client CPU µs", "two holders",
	}},
	{"w14", "W14: an overloaded lock", "redsync", []string{"finished/s", "useful %", "cancelled", "p50 ms", "two holders", "errors"}},
	{"w15", "W15: a whole HTTP request with sampled spans", "redislock setnx", []string{
		"p50 ms", "p99 ms", "requests/s", "round trips", "client CPU µs", "server CPU µs", "allocs/request", "B/request",
	}},
}

func (p *Page) table(t table) string {
	var b strings.Builder
	for _, shape := range p.shapes(t.workload) {
		if b.Len() == 0 {
			fmt.Fprintf(&b, "\n## %s\n", t.title)
		}
		b.WriteString(p.shapeTable(t, shape))
		if p.Beside != nil && slices.Contains(p.Beside.shapes(t.workload), shape) {
			b.WriteString(p.Beside.shapeTable(t, shape))
		}
	}
	return b.String()
}

func (p *Page) shapeTable(t table, shape string) string {
	var b strings.Builder
	t.base = p.baseIn(t, shape)
	caption := strings.ToUpper(shape[:1]) + shape[1:]
	if work.OnRedis(t.workload) {
		caption += ", on " + p.Redis
	}
	fmt.Fprintf(&b, "\n%s:\n\n| | %s | × %s | %s |\n|---|%s\n", caption, t.columns[0], t.base,
		strings.Join(t.columns[1:], " | "), strings.Repeat("---:|", len(t.columns)+1))
	for _, c := range p.contestants(t.workload, shape) {
		b.WriteString(p.row(t, shape, c))
	}
	b.WriteString(p.failures(t.workload, shape))
	return b.String()
}

// baseIn returns the base of t that takes part in shape, or the first if none does.
func (p *Page) baseIn(t table, shape string) string {
	bases, measured := strings.Fields(t.base), p.contestants(t.workload, shape)
	for _, base := range bases {
		if slices.Contains(measured, base) {
			return base
		}
	}
	return bases[0]
}

func (p *Page) row(t table, shape, contestant string) string {
	first := series{t.workload, shape, contestant, t.columns[0]}
	base := first
	base.contestant = t.base
	cells := []string{contestant, number(p.median(first)), number(p.ratio(first, base))}
	for _, column := range t.columns[1:] {
		cells = append(cells, number(p.median(series{t.workload, shape, contestant, column})))
	}
	return "| " + strings.Join(cells, " | ") + " |\n"
}

// failures is a line for each contestant that could not always be measured.
func (p *Page) failures(workload, shape string) string {
	var b strings.Builder
	for _, c := range p.contestants(workload, shape) {
		failed, all, why := 0, 0, ""
		for _, r := range p.Results {
			if r.Workload != workload || r.Shape != shape || r.Contestant != c {
				continue
			}
			all++
			if r.Note != "" {
				failed, why = failed+1, r.Note
			}
		}
		if failed > 0 {
			fmt.Fprintf(&b, "\n%s failed in %d of %d: %s.\n", c, failed, all, why)
		}
	}
	return b.String()
}

// shapes returns the shapes measured in a workload, in order.
func (p *Page) shapes(workload string) []string {
	return p.seen(func(r work.Result) (string, bool) { return r.Shape, r.Workload == workload })
}

func (p *Page) contestants(workload, shape string) []string {
	return inOrder(p.seen(func(r work.Result) (string, bool) { return r.Contestant, r.Workload == workload && r.Shape == shape }))
}

func (p *Page) seen(pick func(work.Result) (string, bool)) []string {
	var seen []string
	for _, r := range p.Results {
		if s, ok := pick(r); ok && !slices.Contains(seen, s) {
			seen = append(seen, s)
		}
	}
	return seen
}
