// Package network_test checks one rule on real servers: while the server can be reached over a new
// connection, a holder keeps its lock at the default TTL, and a call that waits succeeds.
//
// The rows of its table are the [stores], and the columns are the [troubles]. In each cell several
// [processes] meet the trouble just before their leases are due for renewal, which is the worst moment.
// A row takes about a minute. This runs one, and prints its figures:
//
//	go test -C internal/lab -count=1 -v ./stores/timing/network -run '/^MariaDB$'
package network_test

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
)

// troubleAfter is just short of a third of the default TTL, when the first renewal is due.
const troubleAfter = 9 * time.Second

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	_ = mysql.SetLogger(&mysql.NopLogger{})
	m.Run()
}

func TestLocksAndCallsOutlastNetworkTrouble(t *testing.T) {
	for _, store := range stores {
		t.Run(store.name, func(t *testing.T) {
			t.Parallel()
			shared := store.start(t)
			// The cells mostly wait, so more of them run at once than t.Parallel would allow.
			var cells sync.WaitGroup
			defer cells.Wait()
			for _, trouble := range troubles {
				if trouble.needsHosts > shared.hosts {
					continue
				}
				cells.Go(func() {
					t.Run(trouble.name, func(t *testing.T) {
						s := shared
						if trouble.killsServer {
							s = store.start(t)
						}
						playCell(t, s, trouble)
					})
				})
			}
		})
	}
}

// playCell lets all processes meet the trouble at the same moment, and logs the figure of each.
func playCell(t *testing.T, s server, trouble trouble) {
	n := &network{t: t}
	observers, firstLease := prepare(t, s, n)
	time.Sleep(time.Until(firstLease.Add(troubleAfter)))
	trouble.begin(n, s)

	figures := make([]string, len(processes))
	var all sync.WaitGroup
	for i, observe := range observers {
		all.Go(func() {
			figure, err := observe()
			figures[i] = fmt.Sprintf("%s %.1f s", processes[i].name, figure.Seconds())
			if err != nil {
				t.Errorf("%s: %v", processes[i].name, err)
			}
		})
	}
	all.Wait()
	t.Log(strings.Join(figures, ", "))
}

// preparing lets one cell at a time open its connections and take its locks, which needs the processor.
var preparing sync.Mutex

// prepare starts each process on a client of its own. No lease is older than firstLease.
func prepare(t *testing.T, s server, n *network) (observers []observer, firstLease time.Time) {
	preparing.Lock()
	defer preparing.Unlock()
	clients := make([]*client, len(processes))
	for i := range clients {
		clients[i] = newClient(t, s, n)
	}
	fillPools(t, n, clients)
	firstLease = time.Now()
	for i, process := range processes {
		observers = append(observers, process.prepare(clients[i]))
	}
	return observers, firstLease
}
