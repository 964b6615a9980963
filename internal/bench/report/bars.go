package report

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/holdfast-go/holdfast/internal/bench/stats"
	"github.com/holdfast-go/holdfast/internal/bench/work"
)

// bar is a goal of holdfast. With over it is about the ratio of two series
// within one repetition.
type bar struct {
	name  string
	value series
	over  series
	least float64 // a bar is "at least" if this is set, "at most" otherwise
	most  float64
	every bool // the highest value of all repetitions counts, not the median
}

// These are the verdicts on a goal, on the page and on the console.
const (
	met         = "met"
	missed      = "missed"
	notMeasured = "not measured"
	notJudged   = "not judged"
)

// Shapes that bars are about.
const (
	g1       = "1 goroutine"
	g8       = "8 goroutines"
	g64      = "64 goroutines"
	g256     = "256 goroutines"
	g64one   = "64 goroutines, one name"
	g64x1ms  = "64 goroutines, held 1ms"
	g64x10ms = "64 goroutines, held 10ms"
	g32x2ms  = "32 goroutines, held 2ms"
	p4x1     = "4 processes of 1 goroutine"
	p4x4     = "4 processes of 4 goroutines"
	p4x8     = "4 processes of 8 goroutines"
	lease    = "1 lease"
	leases   = "10000 leases"
	healthy  = "healthy"
	frozen   = "1 of 5 frozen"
	killed   = "2 of 5 killed"
	again    = "one name again and again"
	fresh    = "ever new names"
	inTurn   = "two processes in turn"
	takeOver = "a name that another process used 1 ms ago"
	arrivals = "2000 arrivals a second"
	far      = ", round trip 2ms"
)

// by compares s with another contestant in the same shape.
func by(s series, contestant string) series {
	s.contestant = contestant
	return s
}

// in compares s with the same contestant in another shape.
func in(s series, shape string) series {
	s.shape = shape
	return s
}

func atMost(name string, s series, most float64) bar { return bar{name: name, value: s, most: most} }
func atLeast(name string, s series, least float64) bar {
	return bar{name: name, value: s, least: least}
}

// neverAbove is a bar that each repetition has to meet. A median would hide a run that lost all leases.
func neverAbove(s series, most float64) bar {
	return bar{name: fmt.Sprintf("%s %s: %s, worst run", strings.ToUpper(s.workload), s.shape, s.metric), value: s, most: most, every: true}
}

// highest is the largest value of s: NaN if it was not run, and infinite if a repetition failed.
func (p *Page) highest(s series) float64 {
	var values []float64
	for _, r := range p.Results {
		if r.Workload != s.workload || r.Shape != s.shape || r.Contestant != s.contestant {
			continue
		}
		v, measured := r.Metrics[s.metric]
		if !measured {
			v = math.Inf(1)
		}
		values = append(values, v)
	}
	if len(values) == 0 {
		return math.NaN()
	}
	return slices.Max(values)
}

func (b bar) than(over series) bar {
	b.over = over
	return b
}

// otherBars are the goals that the comparison with other libraries does not show.
func otherBars() []bar {
	return slices.Concat(
		w1Bars(), w3Bars(), w4Bars(), w5Bars(), w6Bars(), w7Bars(), w8Bars(), w9Bars(), w10Bars(), w12Bars(), w13Bars(), w14Bars(), w15Bars(),
	)
}

// w1Bars count round trips, which are a property of the protocol and do not depend on the machine.
func w1Bars() []bar {
	trips := func(c string) bar { return atMost("W1 round trips, "+c, series{"w1", g1, c, "round trips"}, 2) }
	return []bar{trips("holdfast"), trips("holdfast-ctx")}
}

func w3Bars() []bar {
	s := func(shape, metric string) series { return series{"w3", shape, "holdfast", metric} }
	fair := func(shape, metric string) series { return by(s(shape, metric), "holdfast-fair") }
	rate, rate1ms := s(g64, "acquisitions/s"), s(g64x1ms, "acquisitions/s")
	return []bar{
		atLeast("W3 acquisitions/s of 64, × floor", rate, 10).than(by(rate, "floor")),
		atMost("W3 commands per acquisition of 64", s(g64, "commands/acq"), 0.15),
		atLeast("W3 Jain of 64", s(g64, "Jain"), 0.99),
		atLeast("W3 acquisitions/s of 64, held 1 ms, × floor", rate1ms, 1.4).than(by(rate1ms, "floor")),
		atMost("W3 hand-over p50 µs of 64, held 1 ms", s(g64x1ms, "hand-over p50 µs"), 20),
		atMost("W3 Fair: commands per acquisition of 64", fair(g64, "commands/acq"), 2.2),
		atMost("W3 Fair: commands per acquisition of 64, held 10 ms", fair(g64x10ms, "commands/acq"), 3.2),
		atLeast("W3 Fair: Jain of 64", fair(g64, "Jain"), 0.99),
		atMost("W3 most/fewest acquisitions of 32, held 2 ms", s(g32x2ms, "most/fewest"), 1.2),
		atMost("W3 longest wait ms of 32, held 2 ms", s(g32x2ms, "longest wait ms"), 200),
	}
}

func w4Bars() []bar {
	s := func(shape, metric string) series { return series{"w4", shape, "holdfast", metric} }
	var all []bar
	for _, shape := range []string{p4x1, p4x4} {
		name := map[string]string{p4x1: "4×1", p4x4: "4×4"}[shape]
		rate, wait := s(shape, "crossings/s"), s(shape, "wait p99 ms")
		all = append(all,
			atLeast("W4 "+name+" hand-overs between processes/s, × floor", rate, 1).than(by(rate, "floor")),
			atMost("W4 "+name+" commands per acquisition", s(shape, "commands/acq"), 3.2),
			atLeast("W4 "+name+" Jain of processes", s(shape, "Jain of processes"), 0.98),
			atMost("W4 "+name+" wait p99, × floor", wait, 1.2).than(by(wait, "floor")))
	}
	rate, fair := s(p4x8, "acquisitions/s"), by(s(p4x4, "crossings/s"), "holdfast-fair")
	return append(all,
		atLeast("W4 4×4 Fair: hand-overs between processes/s, × floor", fair, 1).than(by(fair, "floor")),
		atLeast("W4 4×8 acquisitions/s, × floor", rate, 6).than(by(rate, "floor")),
		atLeast("W4 4×8 Jain", s(p4x8, "Jain"), 0.99))
}

func w5Bars() []bar {
	s := func(shape, metric string) series { return series{"w5", shape, "holdfast", metric} }
	cpu := s(leases, "client CPU %")
	all := []bar{
		atLeast("W5 1 lease: renewals per TTL/3, at least", s(lease, "renewals per TTL/3"), 0.9),
		atMost("W5 1 lease: renewals per TTL/3, at most", s(lease, "renewals per TTL/3"), 1.1),
		atMost("W5 10k: goroutines", s(leases, "goroutines"), 20),
		atMost("W5 10k: client CPU, × floor", cpu, 0.5).than(by(cpu, "floor")),
		atMost("W5 10k: lost", s(leases, "lost"), 0),
		atMost("W5 10k: expired", s(leases, "expired"), 0),
	}
	for _, shape := range []string{"100000 leases", "100000 leases, server stalls for 1s"} {
		for _, metric := range []string{"lost", "expired", "refused"} {
			all = append(all, neverAbove(s(shape, metric), 0))
		}
		all = append(all, neverAbove(s(shape, "peak heap MB"), 250))
	}
	million := func(metric string) series { return by(s("1000000 leases", metric), "holdfast-nowait") }
	return append(all, neverAbove(million("lost"), 0), neverAbove(million("never acquired"), 0), neverAbove(million("heap B/lease"), 2500))
}

// w6Bars leave the speed on healthy servers to peerBars.
func w6Bars() []bar {
	s := func(shape, metric string) series { return series{"w6", shape, "holdfast-quorum", metric} }
	all := []bar{atMost("W6 "+healthy+": B/pair", s(healthy, "B/pair"), 10_000)}
	for _, c := range []string{frozen, killed} {
		acquire, release := s(c, "acquire p50 µs"), s(c, "release p50 µs")
		all = append(all,
			atMost("W6 "+c+": acquire p50, × healthy", acquire, 1.5).than(in(acquire, healthy)),
			atMost("W6 "+c+": release p50, × healthy", release, 1.5).than(in(release, healthy)))
	}
	for _, c := range []string{healthy, frozen, killed} {
		all = append(all, atMost("W6 "+c+": orphans", s(c, "orphans"), 0))
	}
	return all
}

func w7Bars() []bar {
	row := func(shape string) series { return series{"w7", shape, "pg-row", "pairs/s"} }
	ours := func(shape string) series { return by(row(shape), "holdfast-pg") }
	return []bar{
		atLeast("W7 pairs/s of 1, × pg-row", ours(g1), 0.8).than(row(g1)),
		atLeast("W7 pairs/s at 64 names, × pg-row", ours(g64), 1.8).than(row(g64)),
		atLeast("W7 pairs/s of 64 calls for one name, × pg-row", ours(g64one), 50).than(row(g64one)),
		atLeast("W7 pairs/s of 64 separate waiters for one name, × pg-row", by(row(g64one), "pgstore"), 0.7).than(row(g64one)),
		atLeast("W7 pairs/s of 64 separate waiters that listen, × pg-row", by(row(g64one), "pgstore-listen"), 1.5).than(row(g64one)),
	}
}

func w8Bars() []bar {
	mutex := func(shape string) series { return series{"w8", shape, "etcd-mutex", "pairs/s"} }
	ours := func(shape string) series { return by(mutex(shape), "holdfast-etcd") }
	return []bar{
		atLeast("W8 pairs/s at 64 names, × etcd-mutex", ours(g64), 1.5).than(mutex(g64)),
		atLeast("W8 pairs/s of 64 calls for one name, × etcd-mutex", ours(g64one), 20).than(mutex(g64one)),
		atLeast("W8 pairs/s of 64 separate waiters for one name, × etcd-mutex", by(mutex(g64one), "etcdstore"), 1).than(mutex(g64one)),
	}
}

func w9Bars() []bar {
	s := func(shape, contestant string) series { return series{"w9", shape, contestant, "µs/lock"} }
	behind, keep := s(fresh+far, "holdfast-behind"), s(again, "holdfast-keep")
	calls := keep
	calls.metric = "commands/lock"
	all := []bar{
		atMost("W9 ReleaseWithin(0): "+fresh+far+", × floor", behind, 0.6).than(by(behind, "floor")),
		atMost("W9 Keep: "+again+", × floor", keep, 0.05).than(by(keep, "floor")),
		atMost("W9 Keep: "+again+", commands", calls, 0.01),
	}
	for _, c := range []struct {
		shape string
		most  float64
	}{{fresh, 1.05}, {inTurn, 1.05}, {takeOver, 3}, {takeOver + far, 3}} {
		keep := s(c.shape, "holdfast-keep")
		all = append(all, atMost("W9 Keep: "+c.shape+", × holdfast without it", keep, c.most).than(by(keep, "holdfast")))
	}
	return all
}

func w10Bars() []bar {
	rate := func(shape string, least float64) bar {
		ours := series{"w10", shape, "holdfast-mysql", "pairs/s"}
		return atLeast("W10 pairs/s of "+shape+", × mysql-row", ours, least).than(by(ours, "mysql-row"))
	}
	statements := func(shape string, most float64) bar {
		return atMost("W11 statements for each grant, "+shape, series{"w11", shape, "holdfast-mysql", "statements/acq"}, most)
	}
	// The count of one process includes its logins and the creation of the row.
	return []bar{rate(g1, 0.6), rate(g64one, 20), statements("1 process of 1 goroutine", 3.1), statements("16 processes of 1 goroutine", 40)}
}

// acrossALink is a goal for a figure of W12, as a ratio to that of the best peer.
func acrossALink(name, shape, metric string, ratio float64) bar {
	s := series{"w12", shape + far, "holdfast", metric}
	goal := atMost
	if s.isRate() {
		goal = atLeast
	}
	return goal(name+", "+metric+", × "+bestPeer, s, ratio).than(by(s, bestPeer))
}

// w12Bars are what holdfast must keep across a link. peerBars has the higher goals for the same loads.
func w12Bars() []bar {
	return []bar{
		acrossALink("W12 minimum: one caller", g1, "p50 ms", 1.05),
		acrossALink("W12 minimum: 2,000 arrivals a second", arrivals, "p50 ms", 1.12),
		acrossALink("W12 minimum: 8 callers", g8, "pairs/s", 0.95),
		acrossALink("W12 minimum: 64 callers", g64, "pairs/s", 0.97),
	}
}

// w13Bars compare the queue of a Redlock with that of one Redis, and with the libraries that have none.
func w13Bars() []bar {
	const (
		arriving = "70 arrivals a second on 4 replicas"
		eight    = "8 goroutines on 8 replicas"
		eighty   = "80 goroutines on 80 replicas"
	)
	of := func(load, state, metric string) series {
		return series{"w13", load + ", one name, held 5ms" + state + far, "holdfast-quorum-3", metric}
	}
	var bars []bar
	for _, load := range []string{arriving, eight} {
		p99, degraded := of(load, "", "p99 ms"), of(load, ", 1 of 3 frozen", "p99 ms")
		bars = append(bars,
			atMost("W13 "+load+": p99, × one Redis", p99, 1.3).than(by(p99, "holdfast")),
			atMost("W13 "+load+": p99, × "+bestPeer, p99, 0.25).than(by(p99, bestPeer)),
			atMost("W13 "+load+", 1 of 3 frozen: p99, × one Redis", degraded, 1.3).than(by(degraded, "holdfast")),
		)
	}
	return append(bars,
		neverAbove(of(eighty, "", "max ms"), 5000),
		atLeast("W13 "+eighty+": pairs/s, × that of 8", of(eighty, "", "pairs/s"), 0.8).than(of(eight, "", "pairs/s")),
	)
}

// overloaded is a goal for the useful work of W14 at a multiple of the lock's capacity, as a ratio to that of the best peer.
func overloaded(name string, times int, least float64) bar {
	shape := fmt.Sprintf("%d arrivals a second on 3 replicas, one name, held 100ms, deadline 2s", 10*times)
	s := series{"w14", shape, "holdfast", "finished/s"}
	return atLeast(fmt.Sprintf("%s %d times its capacity, finished/s, × %s", name, times, bestPeer), s, least).than(by(s, bestPeer))
}

// w14Bars are what holdfast must keep in an overload. peerBars has the higher goals for the same loads.
func w14Bars() []bar {
	const name = "W14 minimum: a lock at"
	return []bar{overloaded(name, 2, 0.95), overloaded(name, 5, 0.95), overloaded(name, 10, 0.95)}
}

// w15Bars limit what it costs a locked route that its handler may outlast the client.
func w15Bars() []bar {
	goal := func(callers, metric string, most float64) bar {
		s := series{"w15", work.LockedRoute + ", " + callers, "holdfast", metric}
		return atMost("W15: "+callers+", "+metric+", × holdfast with RunToCompletion(0)", s, most).than(by(s, "holdfast-cancel"))
	}
	return []bar{
		goal("1 caller"+far, "round trips", 1),
		goal("4 callers", "client CPU µs", 1.05),
		goal("40 callers", "client CPU µs", 1.05),
	}
}

// ofThisRun returns those of the bars whose workload was run.
func (p *Page) ofThisRun(bars []bar) []bar {
	return slices.DeleteFunc(bars, func(b bar) bool { return len(p.shapes(b.value.workload)) == 0 })
}

// Bars returns a line for the console for each goal of the workloads that were run. A line has the
// verdict, what the goal is about, the result and the goal. The verdict is "met" or "missed", "not
// measured" if the result is missing, or "not judged" if it is from another Redis than the current one.
func (p *Page) Bars() []string {
	var lines []string
	for _, b := range p.ofThisRun(slices.Concat(peerBars(), otherBars())) {
		line := p.line(b, p.measured(b))
		if p.Beside != nil && len(p.Beside.shapes(b.value.workload)) > 0 {
			line += fmt.Sprintf(" (%s on %s)", number(p.Beside.measured(b)), p.Beside.Redis)
		}
		lines = append(lines, line)
	}
	return lines
}

// measured returns the number that b judges.
func (p *Page) measured(b bar) float64 {
	switch {
	case b.every:
		return p.highest(b.value)
	case b.over != (series{}):
		return p.ratio(b.value, p.resolve(b.over))
	}
	return p.median(b.value)
}

func (p *Page) line(b bar, v float64) string {
	verdict, limit := p.judge(b, v)
	return fmt.Sprintf("%-12s %s: %s, goal %s", verdict, b.name, number(v), limit)
}

// judge withholds the verdict of b on a Redis that the goals are not set for.
func (p *Page) judge(b bar, v float64) (verdict, limit string) {
	verdict, limit = b.judge(v)
	if verdict != notMeasured && !p.Current && work.OnRedis(b.value.workload) {
		verdict = notJudged
	}
	return verdict, limit
}

func (b bar) judge(v float64) (verdict, limit string) {
	steps := 100.0 // the runtime allocates a little on its own
	if v < 0.1 {
		steps = 1000
	}
	rounded := math.Round(v*steps) / steps
	passed, limit := rounded <= b.most, fmt.Sprintf("≤ %v", b.most)
	if b.least > 0 {
		passed, limit = rounded >= b.least, fmt.Sprintf("≥ %v", b.least)
	}
	verdict = missed
	switch {
	case b.every && math.IsInf(v, 1):
	case !stats.Known(v):
		verdict = notMeasured
	case passed:
		verdict = met
	}
	return verdict, limit
}
