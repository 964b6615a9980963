package schema_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// workload returns the requests of one cycle. Each cycle has a new owner, and a number of earlier ones still hold or wait.
type workload func(cycle int) []string

// prepared has the store's calls without the JSON around them, which would dilute a difference.
const prepared = `SET enable_seqscan = off
PREPARE acquire AS SELECT * FROM holdfast_acquire($1, $2, 3600000000, 0, 'label', 'trace', $3, true)
PREPARE renew AS SELECT * FROM holdfast_renew($1, $2, 3600000000, 0)
PREPARE release AS SELECT * FROM holdfast_release($1, $2, $3, 0, '')
PREPARE poll AS SELECT * FROM holdfast_called($1, $2)
PREPARE acquire_permit AS SELECT * FROM holdfast_request($1, $2, 3600000000, 0, 'label', 'trace', $3, true, 2)
PREPARE release_permit AS SELECT * FROM holdfast_release_permit($1, $2, $3)
`

func execute(statement string, args ...any) string {
	return "EXECUTE " + invocation(statement, args...)
}

// contended has that many waiters in one process. In each cycle another one queues, the holder releases, the process polls
// for all of them, and the first is granted.
func contended(waiters int) workload {
	return func(cycle int) []string {
		requests := []string{execute("acquire", "a", ownerNumber(cycle), true)}
		if cycle <= waiters {
			return requests
		}
		var names, owners []string
		for n := cycle - waiters; n <= cycle; n++ {
			names, owners = append(names, "a"), append(owners, ownerNumber(n))
		}
		return append(requests,
			execute("release", "a", ownerNumber(cycle-waiters-1), false),
			execute("poll", names, owners),
			execute("acquire", "a", owners[0], true))
	}
}

// amongOtherLocks fills the table first. The server may then plan a query anew for each call.
func amongOtherLocks(requests workload) workload {
	return func(cycle int) []string {
		if cycle > 0 {
			return requests(cycle)
		}
		fill := "INSERT INTO holdfast (name, expires) SELECT i, holdfast_now() FROM generate_series(1, 10000) i; ANALYZE holdfast"
		return append([]string{fill}, requests(cycle)...)
	}
}

var workloads = []struct {
	name     string
	requests workload
}{
	{"free", func(cycle int) []string {
		return []string{execute("acquire", "a", ownerNumber(cycle), true), execute("release", "a", ownerNumber(cycle), false)}
	}},
	{"contended/waiters=4", contended(4)},
	{"contended/waiters=40", contended(40)},
	{"contended/waiters=4/names=10000", amongOtherLocks(contended(4))},
	{"contended/waiters=40/names=10000", amongOtherLocks(contended(40))},
	{"refused", func(cycle int) []string { return []string{execute("acquire", "a", ownerNumber(cycle), false)} }},
	{"renewed", func(int) []string {
		return []string{execute("acquire", "a", ownerNumber(0), true), execute("renew", "a", ownerNumber(0))}
	}},
	{"shared", func(cycle int) []string {
		return []string{execute("acquire_permit", "a", ownerNumber(cycle), true), execute("release_permit", "a", ownerNumber(cycle-1), false)}
	}},
}

var instructionTotal = regexp.MustCompile(`(?m)^summary: (\d+)`)

// instructions plays cycles on a stopped server in single-user mode, and returns what valgrind has counted.
func instructions(b *testing.B, server *proc.Server, database string, requests workload, cycles int) float64 {
	b.Helper()
	script := []string{"TRUNCATE holdfast", prepared}
	for cycle := range cycles {
		script = append(script, requests(cycle)...)
	}
	require.NoError(b, os.WriteFile(filepath.Join(server.Dir, "requests.sql"), []byte(strings.Join(script, "\n")+"\n"), 0o644))

	const command = `"$0" --tool=cachegrind --cache-sim=no --cachegrind-out-file=counts "$1" --single -D data -c fsync=off -c exit_on_error=on "$2" <requests.sql`
	valgrind := proc.Find("valgrind", "install valgrind").Require(b)
	require.NoError(b, server.Run(proc.Find("sh", "install a shell"), "-c", command, valgrind, postgres.Program("postgres").Require(b), database))

	counts, err := os.ReadFile(filepath.Join(server.Dir, "counts"))
	require.NoError(b, err)
	total, err := strconv.ParseFloat(string(instructionTotal.FindSubmatch(counts)[1]), 64)
	require.NoError(b, err)
	return total
}

// BenchmarkInstructions compares the server's work for both texts. It subtracts a short run from a longer one, which leaves
// out the start and the planning of the first requests.
func BenchmarkInstructions(b *testing.B) {
	const warmUp, cycles, allowedRatio = 60, 200, 1.05
	server := proc.Use(b, postgres.Spec(postgres.NoSync))
	for database, text := range map[string]string{"released": schemaOf(b, release), "today": pgstore.Schema()} {
		s := createDatabase(b, postgres.DSN(server), database)
		s.run(text)
		s.close()
	}
	require.NoError(b, server.Stop())

	for _, w := range workloads {
		b.Run(w.name, func(b *testing.B) {
			perCycle := func(database string) float64 {
				return (instructions(b, server, database, w.requests, warmUp+cycles) - instructions(b, server, database, w.requests, warmUp)) / cycles
			}
			var released, today float64
			for b.Loop() {
				released, today = perCycle("released"), perCycle("today")
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(today, "instructions/cycle")
			b.ReportMetric(today/released, "ratio")
			assert.LessOrEqual(b, today/released, allowedRatio)
		})
	}
}
