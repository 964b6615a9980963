package report

import (
	"fmt"
	"math"
	"strings"

	"github.com/holdfast-go/holdfast/internal/bench/stats"
	"github.com/holdfast-go/holdfast/internal/bench/work"
)

// bestPeer stands for the other lock library with the highest rate, or the shortest time, in a shape.
const bestPeer = "the best peer"

// peerBars are the goals for default options that the page shows first. They are the only
// goals for the speed of W1 and W2.
func peerBars() []bar {
	one := func(metric string) series { return series{"w1", g1, "holdfast", metric} }
	rate := func(name, workload, shape, ours, peer string, least float64) bar {
		s := series{workload, shape, ours, "pairs/s"}
		return atLeast(name+", pairs/s, × "+peer, s, least).than(by(s, peer))
	}
	handOver := series{"w4", p4x1 + ", held 1ms", "holdfast", "hand-over p50 µs"}
	quorum := series{"w6", healthy, "holdfast-quorum", "pair p50 µs"}
	routeTime := series{"w15", work.LockedRoute + ", 1 caller" + far, "holdfast", "p50 ms"}
	routeCPU := series{"w15", work.LockedRoute + ", 4 callers", "holdfast", "client CPU µs"}
	return []bar{
		atMost("One caller, µs, × redislock", one("µs/pair"), 1.10).than(by(one("µs/pair"), "redislock")),
		atMost("Allocations per lock", one("allocs/pair"), 16),
		rate("4 names", "w2", "4 goroutines", "holdfast", bestPeer, 0.9),
		rate("8 names", "w2", "8 goroutines", "holdfast", bestPeer, 0.9),
		rate("16 names", "w2", "16 goroutines", "holdfast", bestPeer, 1.1),
		rate("64 names", "w2", g64, "holdfast", bestPeer, 1.4),
		rate("256 names", "w2", g256, "holdfast", bestPeer, 1.2),
		rate("64 names over a 2 ms link", "w9", g64+far, "holdfast", "autopipeline", 0.9),
		rate("1,000 names over a 2 ms link", "w9", "1000 goroutines"+far, "holdfast", "autopipeline", 0.9),
		acrossALink("One caller over a 2 ms link", g1, "p50 ms", 1),
		acrossALink("2,000 arrivals a second over a 2 ms link", arrivals, "p50 ms", 1),
		acrossALink("8 callers over a 2 ms link", g8, "pairs/s", 1),
		acrossALink("64 callers over a 2 ms link", g64, "pairs/s", 1.2),
		atMost("A locked route over a 2 ms link, p50 ms, × redislock", routeTime, 1.05).than(by(routeTime, "redislock")),
		atMost("A locked route, client CPU µs, × redislock", routeCPU, 1.2).than(by(routeCPU, "redislock")),
		atMost("4 processes, 1 ms of work, hand-over p50 µs, × rueidislock", handOver, 1).than(by(handOver, "rueidislock")),
		atLeast("4 processes, 1 ms of work, Jain", series{"w4", handOver.shape, "holdfast", "Jain"}, 0.99),
		overloaded("A lock at", 2, 1),
		overloaded("A lock at", 5, 1),
		overloaded("A lock at", 10, 1),
		atMost("Heap and stack bytes per held lease", series{"w5", leases, "holdfast", "heap+stack B/lease"}, 1200),
		atMost("Redlock of five, µs, × redsync-5", quorum, 1).than(by(quorum, "redsync-5")),
		rate("etcd, 1 name", "w8", g1, "holdfast-etcd", "etcd-mutex", 0.95),
		rate("etcd, 64 names", "w8", g64, "holdfast-etcd", "etcd-mutex", 1.2),
	}
}

// resolve replaces bestPeer in s with the contestant that it stands for, if any was measured.
func (p *Page) resolve(s series) series {
	if s.contestant != bestPeer {
		return s
	}
	best := math.Inf(-1)
	for _, c := range p.contestants(s.workload, s.shape) {
		score := p.median(by(s, c))
		if !s.isRate() {
			score = -score
		}
		if class(c) == "peer" && score > best {
			best, s.contestant = score, c
		}
	}
	return s
}

// peerTable has a row for each of peerBars. A row that was not measured says so.
func (p *Page) peerTable() string {
	var text strings.Builder
	judged := "on which their goals are judged"
	if !p.Current {
		judged = "which is not known to be the current Redis, so their goals are not judged"
	}
	fmt.Fprintf(&text, "\n## Comparison with other libraries\n\n"+
		"Holdfast runs with its default options. The loads on Redis ran on %s, %s.\n"+
		"The result is holdfast's figure divided by the peer's, or the figure itself where there is no peer. The terms are\n"+
		"[explained below](#how-to-read-this-page).\n\n", p.Redis, judged)
	text.WriteString(p.goalHead("| load | holdfast | peer |", "|---|---:|---|"))
	for _, b := range peerBars() {
		over, peer := p.resolve(b.over), "–"
		if v := p.median(over); stats.Known(v) {
			peer = over.contestant + " " + number(v)
		}
		fmt.Fprintf(&text, "| %s | %s | %s |%s", b.name, number(p.median(b.value)), peer, p.goalCells(b))
	}
	return text.String()
}

// otherTable has a row for each of otherBars whose workload was run. It is empty if there is none.
func (p *Page) otherTable() string {
	var text strings.Builder
	for _, b := range p.ofThisRun(otherBars()) {
		if text.Len() == 0 {
			text.WriteString("\n## Other goals\n\n" + p.goalHead("| workload and figure |", "|---|"))
		}
		fmt.Fprintf(&text, "| %s |%s", b.name, p.goalCells(b))
	}
	return text.String()
}

// goalHead completes the first two lines of a table with the columns of goalCells.
func (p *Page) goalHead(head, rule string) string {
	head, rule = head+" result | goal | verdict |", rule+"---:|---:|---|"
	if p.Beside != nil {
		head, rule = head+" result on "+p.Beside.Redis+" |", rule+"---:|"
	}
	return head + "\n" + rule + "\n"
}

// goalCells returns the end of the row of b: result, goal, verdict, and the result on the second server if there is one.
func (p *Page) goalCells(b bar) string {
	v := p.measured(b)
	verdict, limit := p.judge(b, v)
	cells := fmt.Sprintf(" %s | %s | %s |", number(v), limit, verdict)
	if p.Beside != nil {
		cells += " " + number(p.Beside.measured(b)) + " |"
	}
	return cells + "\n"
}
