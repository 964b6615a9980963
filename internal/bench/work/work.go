// Package work has the workloads. Each measures its contestants in turn, many
// times, so that slow moments of the machine hit all of them.
package work

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/internal/bench/contest"
	"github.com/holdfast-go/holdfast/internal/bench/server"
)

// Run is what the workloads run on, and what they have measured.
type Run struct {
	Servers []*server.Server // five; most workloads use the first
	TTL     time.Duration
	Names   []string // of the contestants; all if empty
	Log     func(format string, args ...any)
	Results []Result

	postgres string   // URL, in W7
	etcd     string   // URL, in W8
	mysql    string   // DSN, in W10
	links    []string // addresses of slow links to the first servers
	names    int      // used so far

	// Wait, if set, returns when the next repetition may begin, or false if there
	// is to be none.
	Wait func() bool
}

// Load says how much of a workload is done.
type Load struct {
	Reps   int
	Dur    time.Duration // of one measurement
	Shapes []Shape

	// Outages limits how many repetitions of W6 also break servers, which is slow. Zero means all.
	Outages int

	condition string // W6 measures only the conditions that have this in their names.
}

// Shape is one size of a workload. What does not apply to it is 0.
type Shape struct {
	Processes, Goroutines, Leases int

	Arrivals int // In W12 to W14, this many calls a second arrive at random, in place of goroutines in a loop.
	Replicas int // In W12 to W14, the calls are spread over this many clients.

	Deadline time.Duration // In W14, each call has this long for its wait and its work.

	Nodes  int  // W13 uses this many servers.
	Frozen bool // The last of them is frozen.

	Route string // W15 sends its requests to this route.

	Use   string        // of names by one goroutine, in W9
	RTT   time.Duration // that the network adds, in W9, W12, W13 and W15
	One   bool          // all want the same lock, where they could have one each
	Hold  time.Duration // how long the lock is held
	Stall time.Duration // for which the server is frozen, in W5
	Reps  int           // instead of the load's
	Dur   time.Duration // the same
	TTL   time.Duration // instead of the run's
	Only  []string      // contestants; all if empty

	// EachOnce gives each goroutine of W3 and W4 one counted turn before the time begins. It is for
	// tests, which are so short that a busy machine may leave them without a hand-over.
	EachOnce bool
}

// String names the shape in results.
func (s Shape) String() string {
	if s.Stall > 0 {
		return fmt.Sprintf("%s, server stalls for %v", count(s.Leases, "lease"), s.Stall)
	}
	if s.Leases > 0 {
		return count(s.Leases, "lease")
	}
	text := count(s.Goroutines, "goroutine")
	if s.Processes > 0 {
		text = count(s.Processes, "process") + " of " + text
	}
	if s.Use != "" {
		text = s.Use
	}
	if s.Route != "" {
		text = s.Route + ", " + count(s.Goroutines, "caller")
	}
	if s.Arrivals > 0 {
		text = count(s.Arrivals, "arrival") + " a second"
	}
	if s.Replicas > 0 {
		text += " on " + count(s.Replicas, "replica")
	}
	if s.One {
		text += ", one name"
	}
	if s.Hold > 0 {
		text += fmt.Sprintf(", held %v", s.Hold)
	}
	if s.Deadline > 0 {
		text += fmt.Sprintf(", deadline %v", s.Deadline)
	}
	if s.Frozen {
		text += fmt.Sprintf(", 1 of %d frozen", s.Nodes)
	}
	if s.RTT > 0 {
		text += fmt.Sprintf(", round trip %v", s.RTT)
	}
	return text
}

func count(n int, of string) string {
	switch {
	case n == 1:
		return "1 " + of
	case strings.HasSuffix(of, "s"):
		of += "e"
	}
	return fmt.Sprintf("%d %ss", n, of)
}

// Metrics are the numbers of one measurement, by name and unit.
type Metrics map[string]float64

// Result is one measurement of one contestant.
type Result struct {
	Workload, Shape, Contestant string

	Rep     int
	Metrics Metrics
	Note    string // why there are none
}

func (r *Run) add(workload string, s fmt.Stringer, contestant string, rep int, m Metrics) {
	r.Results = append(r.Results, Result{workload, s.String(), contestant, rep, m, ""})
}

// record adds a measurement, or notes why a contestant could not be measured. The run goes on.
func (r *Run) record(workload string, s Shape, contestant string, rep int, m Metrics, err error) {
	if err == nil {
		r.add(workload, s, contestant, rep, m)
		return
	}
	r.Log("%s, %s, %s: %v", workload, s, contestant, err)
	r.Results = append(r.Results, Result{workload, s.String(), contestant, rep, nil, err.Error()})
}

// eachSession measures the contestants of each shape in turn, on sessions that stay open for all
// repetitions.
func (r *Run) eachSession(workload string, l Load, measure func(s session, shape Shape, rep int) (Metrics, error)) error {
	for _, shape := range l.Shapes {
		open, done, err := r.open(workload, shape)
		if err != nil {
			return err
		}
		for rep := range r.reps(shape, l) {
			for _, s := range turn(open, rep) {
				m, err := measure(s, shape, rep)
				r.record(workload, shape, s.Name, rep, m, err)
			}
		}
		done()
	}
	return nil
}

// eachContestant is eachSession for a workload whose child processes open the sessions.
func (r *Run) eachContestant(workload string, l Load, measure func(contest.Contestant, Shape, time.Duration) (Metrics, error)) {
	for _, shape := range l.Shapes {
		for rep := range r.reps(shape, l) {
			for _, c := range turn(r.of(workload, shape), rep) {
				m, err := measure(c, shape, shape.dur(l))
				r.record(workload, shape, c.Name, rep, m, err)
			}
		}
	}
}

// flushIfFailed passes on the outcome of a measurement. One that failed may have left locks behind.
func (r *Run) flushIfFailed(m Metrics, err error) (Metrics, error) {
	if err != nil {
		r.Servers[0].Flush()
	}
	return m, err
}

// newName returns a name that no server knows, so that a measurement does not depend on earlier ones. A short stall
// of Redis can leave tombstones, and holdfast then uses longer scripts for those names for a minute.
func (r *Run) newName() string {
	r.names++
	return fmt.Sprintf("name-%d", r.names)
}

// of returns those that take part in a workload and shape.
func (r *Run) of(workload string, s Shape) []contest.Contestant {
	var of []contest.Contestant
	for _, c := range contest.Of(contestantsOf(workload, s), r.Names) {
		if len(s.Only) == 0 || slices.Contains(s.Only, c.Name) {
			of = append(of, c)
		}
	}
	return of
}

func (r *Run) env(s Shape) contest.Env {
	env := contest.Env{TTL: cmp.Or(s.TTL, r.TTL), Postgres: r.postgres, Etcd: r.etcd, MySQL: r.mysql}
	for _, srv := range r.Servers {
		env.Addrs = append(env.Addrs, srv.Addr())
	}
	copy(env.Addrs, r.links)
	return env
}

// reps counts the repetitions, and waits before each.
func (r *Run) reps(s Shape, l Load) iter.Seq[int] {
	return func(yield func(int) bool) {
		for rep := range cmp.Or(s.Reps, l.Reps) {
			if r.Wait != nil && !r.Wait() || !yield(rep) {
				return
			}
		}
	}
}

func (s Shape) dur(l Load) time.Duration { return cmp.Or(s.Dur, l.Dur) }

// turn returns items shifted by rep, every second time backwards, so that nobody
// always runs after the same neighbour.
func turn[T any](items []T, rep int) []T {
	n := len(items)
	turned := make([]T, n)
	for i := range items {
		from := i
		if rep%2 == 1 {
			from = n - 1 - i
		}
		turned[i] = items[(from+rep)%n]
	}
	return turned
}
