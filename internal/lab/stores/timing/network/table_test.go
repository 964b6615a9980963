// Package network_test checks one rule on real servers: while the server can be reached over a new
// connection, a holder keeps its lock at the default TTL, and a call that waits succeeds. The call may take
// as long as the table in docs/stores.md says.
//
// The [rows] of the table are the stores, and its columns are the [troubles]. In each cell several
// [processes] meet the trouble just before the latest moment at which their leases can be renewed.
// A row takes a minute or two. This runs one, and prints its figures:
//
//	HOLDFAST_TEST_LONG=1 go test -C internal/lab -count=1 -v ./stores/timing/network -run '/^MariaDB$'
//
// For all rows, replace -run with -timeout 30m.
package network_test

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/jitter"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

const (
	// latestRenewal is the age at which a lease with the default TTL is renewed if its jitter is the longest.
	latestRenewal = 10800 * time.Millisecond

	// lead is how long before that renewal a trouble begins, so that it comes first on a busy machine too.
	// A holder must have this much of its lease to spare.
	lead = 300 * time.Millisecond

	// lastAnswerBefore is how long before the trouble a quiet process asks the server for the last time.
	lastAnswerBefore = 50 * time.Millisecond
)

// tolerance is what a call may take beyond the manual's figure, for a pause between attempts and a busy machine.
const tolerance = 2 * time.Second

// incurable has the cells in which holders lose their locks, and why. The manual lists them too.
var incurable = map[string]string{
	"Sentinel with Replicas/failover to another host": "the new primary has no replica that could confirm a renewal",
}

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	_ = mysql.SetLogger(&mysql.NopLogger{})
	logging.Disable()
	jitter.Longest()
	tier.RunTiming(m)
}

func TestLocksAndCallsOutlastNetworkTrouble(t *testing.T) {
	tier.ReleaseOnly(t, "it takes a quarter of an hour")
	for _, r := range rows {
		t.Run(r.name, func(t *testing.T) {
			if r.cellsAtOnce == 0 {
				t.Parallel()
			}
			r.play(t)
		})
	}
}

// play runs more cells at once than t.Parallel would allow, since they mostly wait.
func (r row) play(t *testing.T) {
	shared := sync.OnceValue(func() server { return r.start(t) })
	slots := make(chan struct{}, cmp.Or(r.cellsAtOnce, len(troubles)))
	var cells sync.WaitGroup
	defer cells.Wait()
	for _, c := range slices.Backward(r.cells()) { // The servers of the last cells start beside the shared one.
		start := r.start
		if !c.trouble.harmsServer {
			s := shared()
			start = func(*testing.T) server { return s }
		}
		slots <- struct{}{}
		cells.Go(func() {
			defer func() { <-slots }()
			t.Run(c.trouble.name, func(t *testing.T) { c.play(t, start(t)) })
		})
	}
}

// cell is one store under one trouble.
type cell struct {
	row     row
	trouble trouble
}

func (r row) cells() (cells []cell) {
	for _, t := range troubles {
		if t.appliesTo == nil || t.appliesTo(r) {
			cells = append(cells, cell{r, t})
		}
	}
	return cells
}

func (c cell) String() string    { return c.row.name + "/" + c.trouble.name }
func (c cell) isIncurable() bool { return incurable[c.String()] != "" }

func (c cell) processes() []process {
	switch {
	case c.trouble.losesHost && c.row.findsPrimary:
		return slices.Concat(busyHolders, processes)
	case !c.trouble.hasFigure():
		return slices.DeleteFunc(slices.Clone(processes), func(p process) bool { return !p.holds })
	}
	return processes
}

// play lets all processes meet the trouble at the same moment, and logs the figure of each.
func (c cell) play(t *testing.T, s server) {
	n, processes, limits := &network{t: t}, c.processes(), readLimits(t, c.row)
	observers := prepare(t, s, n, processes)
	c.trouble.begin(n, s, limits)

	figures, errs := make([]time.Duration, len(processes)), make([]error, len(processes))
	var all sync.WaitGroup
	for i, observe := range observers {
		all.Go(func() { figures[i], errs[i] = observe() })
	}
	all.Wait()

	var report []string
	for i, p := range processes {
		c.judge(t, p, figures[i], errs[i])
		report = append(report, fmt.Sprintf("%s %.1f s", p.name, figures[i].Seconds()))
	}
	t.Log(strings.Join(report, ", "))
}

func (c cell) judge(t *testing.T, p process, figure time.Duration, err error) {
	if c.isIncurable() {
		if p.holds {
			assert.ErrorIs(t, err, guard.ErrLost, "%s: the cell is listed as incurable, since %s", p.name, incurable[c.String()])
		}
		return
	}
	assert.NoError(t, err, p.name)
	if p.holds {
		assert.GreaterOrEqual(t, figure, lead, "%s: a trouble that began a little later would have ended a lease", p.name)
		return
	}
	promised, err := readManual(t).timeToRecover(c)
	require.NoError(t, err)
	assert.LessOrEqual(t, figure, promised+tolerance, "%s: the manual says %v", p.name, promised)
}

// preparing lets one cell at a time open its connections and take its locks, which needs the processor.
var preparing sync.Mutex

// prepare starts each process on a client of its own, and returns when the trouble is due.
func prepare(t *testing.T, s server, n *network, processes []process) (observers []observer) {
	preparing.Lock()
	prepared := sync.OnceFunc(preparing.Unlock)
	defer prepared()
	var clients, withSpares []*client
	for _, process := range processes {
		c := newClient(t, s, n)
		clients = append(clients, c)
		if !process.quiet {
			withSpares = append(withSpares, c)
		}
	}
	fillPools(t, n, withSpares)
	for i, process := range processes {
		observers = append(observers, process.prepare(clients[i]))
	}
	renewed := time.Now()
	var all sync.WaitGroup
	for _, c := range clients {
		c.renewAtOnce(&all)
	}
	all.Wait()
	prepared()

	troubleBegins := renewed.Add(latestRenewal - lead)
	for i, c := range clients {
		all.Go(c.spreadRenewals)
		if processes[i].quiet {
			all.Go(func() { c.hearFromServerAt(troubleBegins.Add(-lastAnswerBefore)) })
		}
	}
	all.Wait()
	time.Sleep(time.Until(troubleBegins))
	for _, c := range clients {
		c.requireNoRenewalSince(renewed)
	}
	return observers
}
