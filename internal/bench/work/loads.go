package work

import (
	"slices"
	"time"
)

// Workload is a workload by name, and how much of it is done.
type Workload struct {
	Name string
	Do   func(*Run, Load) error
	Load Load
}

// OnRedis reports whether the workload with this name measures locks in Redis.
func OnRedis(workload string) bool {
	return !slices.Contains([]string{"w7", "w8", "w10", "w11"}, workload)
}

const ms = time.Millisecond

// ours are those that hold the lock for long, or take turns, in W3.
var ours = []string{"floor", "holdfast", "holdfast-fair"}

// judgedNames are the shapes of W2 that have a goal.
var judgedNames = []Shape{{Goroutines: 4}, {Goroutines: 8}, {Goroutines: 16}, {Goroutines: 64}, {Goroutines: 256}}

var elsewhere = []Shape{{Goroutines: 1}, {Goroutines: 64}, {Goroutines: 64, One: true}}

var inMySQL = []Shape{
	{Goroutines: 1, Reps: 15}, {Goroutines: 64}, {Goroutines: 64, One: true}, {Goroutines: 640},
	{Goroutines: 640, One: true, Only: []string{"holdfast-mysql"}}, // So many pollers of mysql-row may not finish in time.
}

// One process shows the statements of a free lock, and 160 are more than the queue takes.
var mysqlProcesses = []Shape{
	{Processes: 1, Goroutines: 1, Dur: time.Second}, {Processes: 16, Goroutines: 1},
	{Processes: 160, Goroutines: 1, Reps: 1, Dur: 10 * time.Second, Only: []string{"holdfast-mysql"}},
}

var uses = []Shape{
	{Use: again}, {Use: fresh}, {Use: inTurn}, {Use: takeOver}, {Use: inRuns, Reps: 9}, {Goroutines: 64, One: true}, {Goroutines: 64},
	{Use: again, RTT: 2 * ms}, {Use: fresh, RTT: 2 * ms}, {Use: inTurn, RTT: 2 * ms}, {Use: takeOver, RTT: 2 * ms}, {Use: inRuns, RTT: 2 * ms, Reps: 5},
	{Goroutines: 64, One: true, RTT: 2 * ms}, {Goroutines: 64, RTT: 2 * ms}, far1000,
}

// These shapes compare holdfast with one peer. They leave out the others to have time for more repetitions.
var (
	far64    = Shape{Goroutines: 64, RTT: 2 * ms, Reps: 9, Dur: 150 * ms, Only: []string{"floor", "autopipeline", "holdfast"}}
	far1000  = Shape{Goroutines: 1000, RTT: 2 * ms, Reps: 9, Dur: 300 * ms, Only: far64.Only}
	handOver = Shape{Processes: 4, Goroutines: 1, Hold: ms, Reps: 5, Only: []string{"floor", "rueidislock", "holdfast"}}
)

// These shapes of W5 test the limits of the server.
var (
	stalled = Shape{Leases: 100_000, Stall: time.Second, TTL: 10 * time.Second, Dur: 15 * time.Second, Only: []string{"holdfast"}}
	million = Shape{Leases: 1_000_000, TTL: 10 * time.Second, Dur: 20 * time.Second, Only: []string{"holdfast-nowait"}}
)

// These take part in W12: the floor, holdfast, and each other library both as documented and tuned.
var (
	onFreeNames = []string{"floor", "redislock", "redsync", "redsync-rueidis", "rueidislock", "rueidislock-1key", "holdfast"}
	onOneName   = append([]string{"redislock-1ms"}, onFreeNames...)
)

// acrossALink is W12. The link itself would use up two cores at ten times 2,000 arrivals, so the second rate is a tenth.
func acrossALink(reps, contendedReps int) Workload {
	shapes := []Shape{
		{Goroutines: 1, Dur: 100 * ms}, {Goroutines: 8}, {Goroutines: 64}, {Goroutines: 640, Reps: 3, Dur: 500 * ms},
		{Arrivals: 200, Reps: 3}, {Arrivals: 2000},
		{Arrivals: 70, Replicas: 4, One: true, Hold: 5 * ms, Reps: contendedReps, Dur: 3 * time.Second},
		{Goroutines: 8, Replicas: 8, One: true, Hold: 5 * ms, Reps: contendedReps, Dur: 2 * time.Second},
	}
	for i := range shapes {
		s := &shapes[i]
		s.RTT, s.Only = 2*ms, onFreeNames
		if s.One {
			s.Only = onOneName
		}
	}
	return Workload{"w12", W12, Load{Reps: reps, Dur: 300 * ms, Shapes: shapes}}
}

// contendedRedlock is W13. The other libraries take part only where a goal compares with them.
func contendedRedlock(reps int) Workload {
	holdfasts := []string{"holdfast", "holdfast-quorum-3"}
	shapes := []Shape{
		{Arrivals: 70, Replicas: 4}, {Goroutines: 8, Replicas: 8},
		{Goroutines: 80, Replicas: 80, Dur: 6 * time.Second, Only: holdfasts[1:]}, // A starved call can wait for over 5 s.
		{Arrivals: 70, Replicas: 4, Frozen: true, Only: holdfasts}, {Goroutines: 8, Replicas: 8, Frozen: true, Only: holdfasts},
	}
	for i := range shapes {
		s := &shapes[i]
		s.Nodes, s.RTT, s.One, s.Hold = 3, 2*ms, true, 5*ms
	}
	return Workload{"w13", W13, Load{Reps: reps, Dur: 3 * time.Second, Shapes: shapes}}
}

// overloadedLock is W14, at 2, 5 and 10 times the ten calls a second that the lock can serve.
func overloadedLock() Workload {
	var shapes []Shape
	for _, rate := range []int{20, 50, 100} {
		shapes = append(shapes, Shape{Arrivals: rate, Replicas: 3, One: true, Hold: 100 * ms, Deadline: 2 * time.Second})
	}
	return Workload{"w14", W14, Load{Reps: 3, Dur: time.Minute, Shapes: shapes}}
}

// wholeRequests is W15. The link shows the time of a request, and four callers on loopback show its CPU time.
// The first two shapes include every library that the main README compares.
func wholeRequests() Workload {
	var (
		locks     = []string{"bare", "redislock", "holdfast", "holdfast-cancel"}
		libraries = append([]string{"redsync", "redsync-rueidis", "rueidislock", "rueidislock-1key"}, locks...)
		keys      = []string{"bare", "setnx", "holdfast"}
	)
	return Workload{"w15", W15, Load{Reps: 9, Dur: 200 * ms, Shapes: []Shape{
		{Route: LockedRoute, Goroutines: 1, RTT: 2 * ms, Only: libraries},
		{Route: LockedRoute, Goroutines: 4, Reps: 21, Only: libraries},
		{Route: LockedRoute, Goroutines: 40, Only: locks},
		{Route: IdempotentRoute, Goroutines: 1, RTT: 2 * ms, Only: keys},
		{Route: IdempotentRoute, Goroutines: 4, Only: keys},
		{Route: IdempotentRoute, Goroutines: 40, Only: keys},
	}}}
}

// The ratios of W1 and W2 vary by about 0.1 on two cores, so even a quick run takes the median of 21
// repetitions. One goroutine is the load of W1, and has no goal in W2.
func oneCaller() Workload { return Workload{"w1", W1, Load{Reps: 21, Dur: 100 * ms}} }

func manyNames() Workload {
	return Workload{"w2", W2, Load{Reps: 21, Dur: 100 * ms, Shapes: append([]Shape{{Goroutines: 1, Reps: 3}}, judgedNames...)}}
}

// Full is what takes about 44 minutes on two cores and one server.
func Full() []Workload {
	return []Workload{
		oneCaller(),
		manyNames(),
		{"w3", W3, Load{Reps: 3, Dur: time.Second, Shapes: []Shape{
			{Goroutines: 2}, {Goroutines: 8}, {Goroutines: 64},
			{Goroutines: 2, Hold: ms}, {Goroutines: 8, Hold: ms}, {Goroutines: 64, Hold: ms},
			{Goroutines: 64, Hold: 10 * ms, Dur: 3 * time.Second, Only: ours},
			{Goroutines: 32, Hold: 2 * ms, Dur: 5 * time.Second, Only: ours},
		}}},
		{"w4", W4, Load{Reps: 5, Dur: 1500 * ms, Shapes: []Shape{
			{Processes: 4, Goroutines: 1}, {Processes: 4, Goroutines: 4}, {Processes: 4, Goroutines: 8}, handOver,
		}}},
		{"w5", W5, Load{Reps: 1, Dur: 12 * time.Second, Shapes: []Shape{
			{Leases: 1, TTL: time.Second, Only: ours[:2]}, {Leases: 1000}, {Leases: 10_000, Reps: 3}, {Leases: 100_000}, stalled, million,
		}}},
		{"w6", W6, Load{Reps: 3, Dur: 4 * time.Second}},
		{"w7", W7, Load{Reps: 9, Dur: 400 * ms, Shapes: elsewhere}},
		{"w8", W8, Load{Reps: 9, Dur: 400 * ms, Shapes: elsewhere}},
		{"w9", W9, Load{Reps: 15, Dur: 100 * ms, Shapes: uses}},
		{"w10", W10, Load{Reps: 9, Dur: 400 * ms, Shapes: inMySQL}},
		{"w11", W11, Load{Reps: 5, Dur: 3 * time.Second, Shapes: mysqlProcesses}},
		acrossALink(21, 3),
		contendedRedlock(5),
		overloadedLock(),
		wholeRequests(),
	}
}

// QuickTTL keeps renewals and restart grace within the time of Quick.
const QuickTTL = 3 * time.Second

// Quick has every shape that a goal is about. It repeats those that the README quotes at least three times.
func Quick() []Workload {
	return []Workload{
		oneCaller(),
		manyNames(),
		{"w3", W3, Load{Reps: 1, Dur: 500 * ms, Shapes: []Shape{
			{Goroutines: 64, Reps: 3}, {Goroutines: 64, Hold: ms},
			{Goroutines: 64, Hold: 10 * ms, Dur: 2 * time.Second, Only: ours},
			{Goroutines: 32, Hold: 2 * ms, Dur: 2 * time.Second, Only: ours},
		}}},
		{"w4", W4, Load{Reps: 1, Dur: 500 * ms, Shapes: []Shape{
			{Processes: 4, Goroutines: 1, Reps: 3}, {Processes: 4, Goroutines: 4}, {Processes: 4, Goroutines: 8}, handOver,
		}}},
		{"w5", W5, Load{Reps: 1, Dur: 3 * time.Second, Shapes: []Shape{
			{Leases: 1, TTL: time.Second, Dur: 6 * time.Second, Only: ours[:2]},
			// With QuickTTL the default rueidislock may fall behind its renewals, and is only given up after a minute.
			{Leases: 10_000, Only: []string{"floor", "redislock", "redsync", "rueidislock-1key", "holdfast"}},
			{Leases: 100_000, TTL: 10 * time.Second, Dur: 12 * time.Second, Only: []string{"holdfast"}}, stalled, million,
		}}},
		{"w6", W6, Load{Reps: 5, Outages: 1, Dur: 500 * ms}},
		{"w7", W7, Load{Reps: 3, Dur: 200 * ms, Shapes: elsewhere}},
		{"w8", W8, Load{Reps: 7, Dur: 200 * ms, Shapes: elsewhere}},
		{"w9", W9, Load{Reps: 5, Dur: 50 * ms, Shapes: []Shape{
			{Use: again}, {Use: fresh}, {Use: inTurn}, {Use: takeOver}, {Use: fresh, RTT: 2 * ms}, {Use: takeOver, RTT: 2 * ms}, far64, far1000,
		}}},
		{"w10", W10, Load{Reps: 3, Dur: 200 * ms, Shapes: inMySQL}},
		{"w11", W11, Load{Reps: 1, Dur: 3 * time.Second, Shapes: mysqlProcesses}},
		acrossALink(9, 3),
		contendedRedlock(3),
		overloadedLock(),
		wholeRequests(),
	}
}

// Turns is for two programs that take turns. They need about seven minutes on one server.
// Repetitions are short, since neighbours are compared.
func Turns() []Workload {
	return []Workload{
		{"w1", W1, Load{Reps: 120, Dur: 40 * ms}},
		{"w2", W2, Load{Reps: 31, Dur: 100 * ms, Shapes: slices.Clone(judgedNames)}},
		{"w3", W3, Load{Reps: 20, Dur: 200 * ms, Shapes: []Shape{{Goroutines: 64}, {Goroutines: 64, Hold: ms}}}},
		{"w4", W4, Load{Reps: 16, Dur: 300 * ms, Shapes: []Shape{
			{Processes: 4, Goroutines: 1, Reps: 24}, {Processes: 4, Goroutines: 8},
			{Processes: 4, Goroutines: 1, Hold: ms}, {Processes: 4, Goroutines: 8, Hold: ms},
		}}},
		{"w5", W5, Load{Reps: 2, Dur: time.Second, Shapes: []Shape{{Leases: 10_000, Reps: 10}, stalled}}},
		{"w7", W7, Load{Reps: 21, Dur: 300 * ms, Shapes: elsewhere}},
		{"w9", W9, Load{Reps: 20, Dur: 50 * ms, Shapes: []Shape{
			{Use: again}, {Use: inTurn}, {Use: takeOver}, {Use: fresh, RTT: 2 * ms}, far64, far1000,
		}}},
		{"w11", W11, Load{Reps: 7, Dur: 2 * time.Second, Shapes: mysqlProcesses[:2]}},
		acrossALink(15, 3),
		wholeRequests(),
	}
}
