package main

import (
	"encoding/xml"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/holdfast-go/holdfast/internal/bench/against"
	"github.com/holdfast-go/holdfast/internal/bench/contest"
	"github.com/holdfast-go/holdfast/internal/bench/report"
	"github.com/holdfast-go/holdfast/internal/bench/stats"
	"github.com/holdfast-go/holdfast/internal/bench/work"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// The test binary is its own child in W4 and W5, and one of the two programs that a
// comparison starts.
func TestMain(m *testing.M) {
	if against.Commit() != "" {
		main()
		return
	}
	logging.Disable()
	work.Child()
	os.Exit(m.Run())
}

// slow are those that take seconds for one pair while servers are down.
const slow = "redsync-5"

func TestEveryContestantRunsEveryWorkloadItIsIn(t *testing.T) {
	names := []string{}
	for _, c := range contest.All() {
		if c.Name != slow {
			names = append(names, c.Name)
		}
	}
	results := smoke(t, names)
	for _, r := range results {
		if r.Note != "" && !strings.HasPrefix(r.Contestant, "rueidislock") { // which can hang on a free lock
			t.Errorf("%s of %s: %s", r.Contestant, r.Workload, r.Note)
		}
		if r.Metrics["two holders"] > 0 || r.Metrics["errors"] > 0 || r.Metrics["lost"] > 0 {
			t.Errorf("%s of %s: %v", r.Contestant, r.Workload, r.Metrics)
		}
		if strings.HasPrefix(r.Contestant, "holdfast") && r.Metrics["orphans"] > 0 {
			t.Errorf("%s of %s left %v locks behind", r.Contestant, r.Workload, r.Metrics["orphans"])
		}
	}
	for _, w := range work.Full() {
		for _, c := range contest.Of(w.Name, names) {
			if !contains(results, w.Name, c.Name) {
				t.Errorf("%s was not measured in %s", c.Name, w.Name)
			}
		}
	}

	for name, plan := range map[string][]work.Workload{"full": work.Full(), "quick": work.Quick()} {
		page := report.Page{Results: inShapesOf(plan, results)}
		for _, line := range page.Bars() {
			if strings.HasPrefix(line, "not measured") && !strings.Contains(line, slow) {
				t.Errorf("a %s run does not measure this: %s", name, line)
			}
		}
		if text := page.Markdown("x.svg"); strings.Count(text, "\n## W") != len(plan) {
			t.Errorf("want %d tables, got\n%s", len(plan), text)
		}
		wellFormed(t, page.Plot())
	}
}

// A busy machine may give a short measurement no time at all. Its metrics still need a sample each.
func TestAMeasurementWithoutTimeHasEveryMetric(t *testing.T) {
	c := &config{ttl: time.Minute, contestants: []string{"holdfast"}}
	load := func(shapes ...work.Shape) work.Load { return work.Load{Reps: 1, Dur: time.Nanosecond, Shapes: shapes} }
	plan := []work.Workload{
		{Name: "w1", Do: work.W1, Load: load()},
		{Name: "w2", Do: work.W2, Load: load(work.Shape{Goroutines: 1})},
		{Name: "w3", Do: work.W3, Load: load(work.Shape{Goroutines: 4, Hold: time.Millisecond, EachOnce: true})},
		{Name: "w4", Do: work.W4, Load: load(work.Shape{Processes: 2, Goroutines: 2, EachOnce: true})},
		{Name: "w9", Do: work.W9, Load: load(work.Shape{Use: "two processes in turn"})},
	}
	run, err := c.measure(binary(t), plan, nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(run.Results) != len(plan) {
		t.Fatalf("got %d results, want %d", len(run.Results), len(plan))
	}
	for _, r := range run.Results {
		if r.Note != "" {
			t.Errorf("%s: %s", r.Workload, r.Note)
		}
		for metric, v := range r.Metrics {
			if !stats.Known(v) {
				t.Errorf("%s: %s is %v", r.Workload, metric, v)
			}
		}
	}
}

func TestALockAcrossALinkTakesTwoRoundTrips(t *testing.T) {
	const trip = 5 * time.Millisecond
	c := &config{ttl: time.Minute, contestants: []string{"holdfast"}}
	load := work.Load{Reps: 1, Dur: time.Nanosecond, Shapes: []work.Shape{{Goroutines: 2, RTT: trip}, {Arrivals: 1, RTT: trip}}}
	run, err := c.measure(redistest.Binary(t), []work.Workload{{Name: "w12", Do: work.W12, Load: load}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(run.Results) != len(load.Shapes) {
		t.Fatalf("got %d results, want %d", len(run.Results), len(load.Shapes))
	}
	for _, r := range run.Results {
		if took := r.Metrics["p50 ms"]; !stats.Known(took) || took < 10 {
			t.Errorf("%s: took %v ms, want at least 10. %s", r.Shape, took, r.Note)
		}
	}
}

// smoke measures names for an instant.
func smoke(t *testing.T, names []string) []work.Result {
	t.Helper()
	c := &config{ttl: time.Second, contestants: names}
	load := func(shapes ...work.Shape) work.Load {
		return work.Load{Reps: 1, Dur: 30 * time.Millisecond, Shapes: shapes}
	}
	r, err := c.measure(binary(t), []work.Workload{
		{Name: "w1", Do: work.W1, Load: load()},
		{Name: "w2", Do: work.W2, Load: load(work.Shape{Goroutines: 70})},
		{Name: "w3", Do: work.W3, Load: load(work.Shape{Goroutines: 4, Hold: time.Millisecond, EachOnce: true})},
		{Name: "w4", Do: work.W4, Load: load(work.Shape{Processes: 2, Goroutines: 2, EachOnce: true})},
		{Name: "w5", Do: work.W5, Load: load(work.Shape{Leases: 100, Dur: 400 * time.Millisecond})},
		{Name: "w6", Do: work.W6, Load: load()},
		{Name: "w7", Do: work.W7, Load: load(work.Shape{Goroutines: 2, One: true})},
		{Name: "w8", Do: work.W8, Load: load(work.Shape{Goroutines: 2, One: true})},
		{Name: "w9", Do: work.W9, Load: load(work.Shape{Use: "two processes in turn", RTT: time.Millisecond}, work.Shape{Goroutines: 2, One: true})},
		{Name: "w10", Do: work.W10, Load: load(work.Shape{Goroutines: 2, One: true})},
		{Name: "w11", Do: work.W11, Load: load(work.Shape{Processes: 2, Goroutines: 1, EachOnce: true})},
		{Name: "w12", Do: work.W12, Load: load(work.Shape{Arrivals: 200, Replicas: 2, One: true, Hold: time.Millisecond, RTT: time.Millisecond})},
		{Name: "w13", Do: work.W13, Load: load(work.Shape{Goroutines: 2, Replicas: 2, Nodes: 3, One: true, RTT: time.Millisecond})},
		{Name: "w14", Do: work.W14, Load: load(work.Shape{Arrivals: 20, Replicas: 2, One: true, Hold: time.Millisecond, Deadline: 10 * time.Second, Dur: time.Second})},
		{Name: "w15", Do: work.W15, Load: load(
			work.Shape{Route: work.LockedRoute, Goroutines: 2, RTT: time.Millisecond},
			work.Shape{Route: work.IdempotentRoute, Goroutines: 2, Only: []string{"bare", "setnx", "holdfast"}},
		)},
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return r.Results
}

func binary(t *testing.T) string {
	t.Helper()
	postgres.Program("postgres").Require(t)
	mysqlserver.MySQL.Program().Require(t)
	return redistest.Binary(t)
}

func contains(results []work.Result, workload, contestant string) bool {
	for _, r := range results {
		if r.Workload == workload && r.Contestant == contestant {
			return true
		}
	}
	return false
}

// inShapesOf repeats the results for each shape of a plan.
func inShapesOf(plan []work.Workload, results []work.Result) []work.Result {
	var all []work.Result
	for _, w := range plan {
		shapes := w.Load.Shapes
		if len(shapes) == 0 { // w1 and w6 have shapes of their own
			shapes = []work.Shape{{}}
		}
		for _, s := range shapes {
			for _, r := range results {
				if r.Workload != w.Name {
					continue
				}
				if len(w.Load.Shapes) > 0 {
					r.Shape = s.String()
				}
				all = append(all, r)
			}
		}
	}
	return all
}

func wellFormed(t *testing.T, svg string) {
	t.Helper()
	if strings.Contains(svg, "NaN") || strings.Contains(svg, "not measured") {
		t.Errorf("the plot has gaps:\n%s", svg)
	}
	for d := xml.NewDecoder(strings.NewReader(svg)); ; {
		if _, err := d.Token(); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			t.Fatalf("the plot is not XML: %v", err)
		}
	}
}

func TestRepsAreThoseAskedForInEveryShape(t *testing.T) {
	c, err := parse([]string{"-reps", "2"})
	if err != nil {
		t.Fatal(err)
	}
	plan, err := c.plan()
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range plan {
		if w.Load.Reps != 2 {
			t.Errorf("%s: %d", w.Name, w.Load.Reps)
		}
		for _, s := range w.Load.Shapes {
			if s.Reps != 0 {
				t.Errorf("%s, %v: %d", w.Name, s, s.Reps)
			}
		}
	}
}

func TestTheFolderForResultsIsMadeBeforeTheRun(t *testing.T) {
	out := filepath.Join(t.TempDir(), "new", "folder")
	c, err := parse([]string{"-w", "w1", "-redis", "no such server", "-out", out})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.run(io.Discard); err == nil {
		t.Error("a run without a server")
	}
	if _, err := os.Stat(out); err != nil {
		t.Error(err)
	}
}

func TestCoresAreSharedUnlessAskedOtherwise(t *testing.T) {
	for args, want := range map[string]bool{"": true, "-together": true, "-together=false": false, "-apart": false} {
		c, err := parse(strings.Fields(args))
		if err != nil {
			t.Fatal(err)
		}
		if c.together != want {
			t.Errorf("%q: together = %v, want %v", args, c.together, want)
		}
	}
}

func TestEveryRunHasTheLoadsThatMustNotGetSlower(t *testing.T) {
	for name, plan := range map[string][]work.Workload{"full": work.Full(), "quick": work.Quick(), "against": work.Turns()} {
		side := report.Side{Results: inShapesOf(plan, []work.Result{
			{Workload: "w2", Contestant: "holdfast"}, {Workload: "w5", Contestant: "holdfast"}, {Workload: "w9", Contestant: "holdfast"},
		})}
		table := report.Compare(side, side)
		for _, want := range []string{
			"w2, 4 goroutines", "w2, 8 goroutines", "w2, 16 goroutines", "w2, 64 goroutines", "w2, 256 goroutines",
			"w5, 100000 leases, server stalls for 1s", "w9, one name again and again",
			"w9, 64 goroutines, round trip 2ms", "w9, 1000 goroutines, round trip 2ms",
		} {
			if !strings.Contains(table, want) {
				t.Errorf("the %s run lacks %s", name, want)
			}
		}
	}
}
