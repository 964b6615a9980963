package doctest_test

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// tableAfter returns the cells of the first table after the markers, which follow each other in text.
// The header is the first row.
func tableAfter(t *testing.T, text string, markers ...string) (rows [][]string) {
	t.Helper()
	for _, marker := range markers {
		var found bool
		_, text, found = strings.Cut(text, marker)
		require.True(t, found, marker)
	}
	for line := range strings.Lines(regexp.MustCompile(`(?m)(^\|.*\n)+`).FindString(text)) {
		cells := strings.Split(strings.TrimSpace(line), "|")
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		rows = append(rows, cells[1:len(cells)-1])
	}
	require.Greater(t, len(rows), 2)
	return slices.Delete(rows, 1, 2)
}

// speedRow says where a row of the README's table comes from in the results.
type speedRow struct{ workload, shape, column string }

// cells returns holdfast's figure, those of the other libraries with their defaults, and the best of their tuned variants.
// The best of all is bold.
func (r speedRow) cells(t *testing.T, page string, others []string) []string {
	t.Helper()
	results := tableAfter(t, page, "## "+r.workload+":", "\n"+r.shape)
	column := slices.Index(results[0], r.column)
	require.Positive(t, column, r)

	figures := map[string]string{}
	var tuned []string
	for _, row := range results[1:] {
		contestant := row[0]
		figures[contestant] = row[column]
		library, _, _ := strings.Cut(contestant, "-")
		if slices.Contains(others, library) && contestant != library {
			tuned = append(tuned, row[column])
		}
	}
	cells := []string{figures["holdfast"]}
	for _, library := range others {
		cells = append(cells, figures[library])
	}
	cells = append(cells, best(tuned, r.column))
	winner := slices.Index(cells, best(cells, r.column))
	cells[winner] = "**" + cells[winner] + "**"
	return cells
}

func TestTheReadmeQuotesTheBenchmark(t *testing.T) {
	enterRoot(t)
	rows := []speedRow{
		{workload: "W12", shape: "1 goroutine, round trip 2ms,", column: "p50 ms"},
		{workload: "W12", shape: "70 arrivals a second on 4 replicas, one name, held 5ms, round trip 2ms,", column: "p99 ms"},
		{workload: "W2", shape: "8 goroutines,", column: "pairs/s"},
		{workload: "W3", shape: "64 goroutines, on", column: "acquisitions/s"},
		{workload: "W4", shape: "4 processes of 1 goroutine, on", column: "acquisitions/s"},
	}
	pages := readPages(t)
	table := tableAfter(t, pages["README.md"], "## Speed")
	others := table[0][2:5]

	var want []string
	for _, row := range rows {
		want = append(want, strings.Join(row.cells(t, pages["docs/results/benchmark.md"], others), " "))
	}
	var quoted []string
	for _, row := range table[1:] {
		quoted = append(quoted, strings.ReplaceAll(strings.Join(row[1:], " "), ",", ""))
	}
	assert.Equal(t, want, quoted)
}

// best returns the highest of some rates, or the shortest of some times.
func best(figures []string, unit string) string {
	cost := func(figure string) float64 {
		n, err := strconv.ParseFloat(figure, 64)
		switch {
		case err != nil:
			return 1e18
		case strings.HasSuffix(unit, "/s"):
			return -n
		}
		return n
	}
	return slices.MinFunc(figures, func(a, b string) int { return cmp.Compare(cost(a), cost(b)) })
}

func TestPerformanceQuotesWhatALockCosts(t *testing.T) {
	enterRoot(t)
	pages := readPages(t)
	sources := []struct{ workload, shape, contestant, column string }{
		{"W1", "1 goroutine,", "holdfast", "µs/pair"},
		{"W9", "Ever new names, round trip 2ms,", "holdfast", "µs/lock"},
		{"W6", "Healthy", "holdfast-quorum", "pair p50 µs"},
		{"W7", "1 goroutine:", "holdfast-pg", "p50 µs"},
		{"W8", "1 goroutine:", "holdfast-etcd", "p50 µs"},
		{"W10", "1 goroutine:", "holdfast-mysql", "p50 µs"},
	}
	quoted := tableAfter(t, pages["docs/performance.md"], "## What a lock costs")[1:]
	require.Len(t, quoted, len(sources))
	for i, source := range sources {
		results := tableAfter(t, pages["docs/results/benchmark.md"], "## "+source.workload+":", "\n"+source.shape)
		row := slices.IndexFunc(results, func(row []string) bool { return row[0] == source.contestant })
		require.Positive(t, row, source)
		column := slices.Index(results[0], source.column)
		require.Positive(t, column, source)
		assert.Equal(t, results[row][column], strings.ReplaceAll(quoted[i][1], ",", ""), quoted[i][0])
	}
}

// The results for the newest Redis alone would flatter holdfast, so the test reads the columns of all versions.
func TestPerformanceQuotesTheWorstRateOfFreeLocksOnAnyRedis(t *testing.T) {
	enterRoot(t)
	pages := readPages(t)
	comparison := tableAfter(t, pages["docs/results/benchmark.md"], "## Comparison")
	var ratios []float64
	for _, row := range comparison[1:] {
		if !strings.HasSuffix(row[0], "names, pairs/s, × the best peer") {
			continue
		}
		for column, title := range comparison[0] {
			if strings.HasPrefix(title, "result") {
				ratio, err := strconv.ParseFloat(row[column], 64)
				require.NoError(t, err, row)
				ratios = append(ratios, ratio)
			}
		}
	}
	require.NotEmpty(t, ratios)
	assert.Contains(t, pages["docs/performance.md"], fmt.Sprintf("falls to %.2f of", slices.Min(ratios)))
}
