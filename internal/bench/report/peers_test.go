package report_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-go/holdfast/internal/bench/report"
	"github.com/holdfast-go/holdfast/internal/bench/work"
)

func TestTheFirstTableComparesWithTheFastestOtherLibrary(t *testing.T) {
	page := report.Page{Current: true}
	for shape, rates := range map[string]map[string]float64{
		"8 goroutines":   {"holdfast": 220, "redislock": 200, "redsync-rueidis": 100, "floor": 900, "holdfast-one": 900},
		"64 goroutines":  {"holdfast": 220, "redislock": 100, "redsync-rueidis": 200},
		"256 goroutines": {"holdfast": 220, "floor": 100},
	} {
		for c, rate := range rates {
			page.Results = append(page.Results, work.Result{Workload: "w2", Shape: shape, Contestant: c, Metrics: work.Metrics{"pairs/s": rate}})
		}
	}
	top, _, _ := strings.Cut(page.Markdown("x.svg"), "x.svg")
	for _, row := range []string{
		"| 220 | redislock 200 | 1.10 | ≥ 0.9 | met |",
		"| 220 | redsync-rueidis 200 | 1.10 | ≥ 1.4 | missed |",
		"| 220 | – | – | ≥ 1.2 | not measured |",
	} {
		if !strings.Contains(top, row) {
			t.Errorf("no row %q in\n%s", row, top)
		}
	}
}

// load is what a goal is about. A goal without a peer is absolute.
type load struct{ workload, shape, metric, peer string }

// results makes up a run in which the goal judges v.
func (l load) results(v float64) []work.Result {
	result := func(contestant string, v float64) work.Result {
		return work.Result{Workload: l.workload, Shape: l.shape, Contestant: contestant, Metrics: work.Metrics{l.metric: v}}
	}
	if l.peer == "" {
		return []work.Result{result("holdfast", v)}
	}
	return []work.Result{result("holdfast", 1000*v), result(l.peer, 1000), result("floor", 2000)}
}

// verdicts returns the lines of the bars that have a number.
func verdicts(page *report.Page) []string {
	return slices.DeleteFunc(page.Bars(), func(line string) bool { return strings.HasPrefix(line, "not measured") })
}

func TestALoadHasOneGoalThatEndsAtItsBound(t *testing.T) {
	names := func(n string) load { return load{"w2", n + " goroutines", "pairs/s", "redsync-rueidis"} }
	for _, tc := range []struct {
		load        load
		met, missed float64
	}{
		{load{"w1", "1 goroutine", "µs/pair", "redislock"}, 1.10, 1.11},
		{load{"w1", "1 goroutine", "allocs/pair", ""}, 16, 16.01},
		{load{"w1", "1 goroutine", "round trips", ""}, 2, 2.01},
		{names("4"), 0.9, 0.89},
		{names("8"), 0.9, 0.89},
		{names("16"), 1.1, 1.09},
		{names("64"), 1.4, 1.39},
		{names("256"), 1.2, 1.19},
		{load{"w5", "10000 leases", "heap+stack B/lease", ""}, 1200, 1201},
		{load{"w15", "a locked route, 1 caller, round trip 2ms", "p50 ms", "redislock"}, 1.05, 1.06},
		{load{"w15", "a locked route, 4 callers", "client CPU µs", "redislock"}, 1.2, 1.21},
	} {
		for want, v := range map[string]float64{"met": tc.met, "missed": tc.missed} {
			got := verdicts(&report.Page{Current: true, Results: tc.load.results(v)})
			if len(got) != 1 || !strings.HasPrefix(got[0], want) {
				t.Errorf("%v at %v: got %q, want one %s", tc.load, v, got, want)
			}
		}
	}
}

func TestARouteIsJudgedAgainstOneThatEndsWithItsClient(t *testing.T) {
	for _, tc := range []struct {
		shape, metric        string
		without, met, missed float64
	}{
		{"a locked route, 1 caller, round trip 2ms", "round trips", 2, 2, 3},
		{"a locked route, 4 callers", "client CPU µs", 100, 105, 106},
		{"a locked route, 40 callers", "client CPU µs", 100, 105, 106},
	} {
		result := func(contestant string, v float64) work.Result {
			return work.Result{Workload: "w15", Shape: tc.shape, Contestant: contestant, Metrics: work.Metrics{tc.metric: v}}
		}
		for want, v := range map[string]float64{"met": tc.met, "missed": tc.missed} {
			results := []work.Result{result("holdfast-cancel", tc.without), result("holdfast", v)}
			got := verdicts(&report.Page{Current: true, Results: results})
			if len(got) != 1 || !strings.HasPrefix(got[0], want) {
				t.Errorf("%s, %s at %v: got %q, want one %s", tc.shape, tc.metric, v, got, want)
			}
		}
	}
}

func TestOnlyGoalsWithoutRedisAreJudgedOnAnotherRedis(t *testing.T) {
	page := &report.Page{Redis: "Redis 7.0.15", Results: load{"w2", "4 goroutines", "pairs/s", "redislock"}.results(2)}
	for _, c := range []string{"holdfast-mysql", "mysql-row"} {
		page.Results = append(page.Results, work.Result{Workload: "w10", Shape: "1 goroutine", Contestant: c, Metrics: work.Metrics{"pairs/s": 1}})
	}
	want := []string{
		"not judged   4 names, pairs/s, × the best peer: 2.00, goal ≥ 0.9",
		"met          W10 pairs/s of 1 goroutine, × mysql-row: 1.00, goal ≥ 0.6",
	}
	if got := verdicts(page); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if text, row := page.Markdown("x.svg"), "| 2.00 | ≥ 0.9 | not judged |"; !strings.Contains(text, row) {
		t.Errorf("no row %q in\n%s", row, text)
	}
}

func TestASecondServerIsShownAndDoesNotChangeTheVerdict(t *testing.T) {
	four := load{"w2", "4 goroutines", "pairs/s", "redislock"}
	page := report.Page{
		Redis: "Redis 8.8.0", Current: true, Results: four.results(0.8),
		Beside: &report.Page{Redis: "Redis 7.0.15", Results: four.results(2)},
	}
	text := page.Markdown("x.svg")
	for _, want := range []string{
		"| verdict | result on Redis 7.0.15 |",
		"| 0.80 | ≥ 0.9 | missed | 2.00 |",
		"4 goroutines, on Redis 8.8.0:",
		"4 goroutines, on Redis 7.0.15:",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	want := []string{"missed       4 names, pairs/s, × the best peer: 0.80, goal ≥ 0.9 (2.00 on Redis 7.0.15)"}
	if got := verdicts(&page); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestThePageLeadsWithTheComparisonAndShowsEachGoalOnce(t *testing.T) {
	page := report.Page{Current: true, Results: slices.Concat(
		load{"w1", "1 goroutine", "allocs/pair", ""}.results(17),
		load{"w1", "1 goroutine", "round trips", ""}.results(3),
	)}
	text := page.Markdown("x.svg")
	if _, first, _ := strings.Cut(text, "\n## "); !strings.HasPrefix(first, "Comparison with other libraries\n") {
		t.Errorf("the comparison is not the first section of\n%s", text)
	}
	top, rest, _ := strings.Cut(text, "\n## Other goals\n")
	if row := "| Allocations per lock | 17.0 | – | 17.0 | ≤ 16 | missed |"; !strings.Contains(top, row) {
		t.Errorf("no row %q in\n%s", row, top)
	}
	if row := "| W1 round trips, holdfast | 3.00 | ≤ 2 | missed |"; !strings.Contains(rest, row) {
		t.Errorf("no row %q in\n%s", row, rest)
	}
	if strings.Contains(rest, "Allocations per lock") {
		t.Errorf("a row of the comparison is repeated in\n%s", rest)
	}
}

func TestEachRouteIsComparedWithItsOwnPeer(t *testing.T) {
	page := report.Page{Results: slices.Concat(
		load{"w15", "a locked route", "p50 ms", "redislock"}.results(1.5),
		load{"w15", "an idempotent route", "p50 ms", "setnx"}.results(3),
	)}
	locked, idempotent, _ := strings.Cut(page.Markdown("x.svg"), "An idempotent route")
	for _, tc := range []struct{ table, want string }{
		{locked, "| p50 ms | × redislock |"}, {locked, "| holdfast | 1500 | 1.50 |"},
		{idempotent, "| p50 ms | × setnx |"}, {idempotent, "| holdfast | 3000 | 3.00 |"},
	} {
		if !strings.Contains(tc.table, tc.want) {
			t.Errorf("no %q in\n%s", tc.want, tc.table)
		}
	}
}

func TestTheBestPeerForATimeHasTheShortest(t *testing.T) {
	page := &report.Page{Current: true}
	for c, took := range map[string]float64{"holdfast": 5.5, "redislock": 5, "rueidislock": 8, "floor": 4} {
		page.Results = append(page.Results, work.Result{
			Workload: "w12", Shape: "2000 arrivals a second, round trip 2ms", Contestant: c, Metrics: work.Metrics{"p50 ms": took},
		})
	}
	want := []string{
		"missed       2,000 arrivals a second over a 2 ms link, p50 ms, × the best peer: 1.10, goal ≤ 1",
		"met          W12 minimum: 2,000 arrivals a second, p50 ms, × the best peer: 1.10, goal ≤ 1.12",
	}
	if got := verdicts(page); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
