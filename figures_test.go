package holdfast_test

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

func TestTheReadmeQuotesTheBenchmark(t *testing.T) {
	pages := readPages(t)
	// Each row has the workload, the shape and the column in the results.
	sources := [][3]string{
		{"W1", "1 goroutine,", "µs/pair"},
		{"W2", "8 goroutines,", "pairs/s"},
		{"W2", "64 goroutines,", "pairs/s"},
		{"W3", "64 goroutines, on", "acquisitions/s"},
		{"W4", "4 processes of 1 goroutine, on", "acquisitions/s"},
		{"W4", "4 processes of 1 goroutine, on", "longest wait ms"},
		{"W6", "Healthy", "pair p50 µs"},
	}
	quoted := tableAfter(t, pages["README.md"], "## Speed")
	require.Len(t, quoted, 1+len(sources))
	libraries := quoted[0][1:5]
	for i, source := range sources {
		results := tableAfter(t, pages["docs/results/benchmark.md"], "## "+source[0]+":", "\n"+source[1])
		column := slices.Index(results[0], source[2])
		require.Positive(t, column, source)
		defaults, tuned := []string{"–", "–", "–", "–"}, []string(nil)
		for _, row := range results[1:] {
			name := strings.TrimSuffix(strings.TrimSuffix(row[0], "-5"), "-quorum")
			if j := slices.Index(libraries, name); j >= 0 {
				defaults[j] = row[column]
			} else if library, _, _ := strings.Cut(name, "-"); slices.Contains(libraries[1:], library) {
				tuned = append(tuned, row[column])
			}
		}
		want := slices.Concat(defaults, []string{best(tuned, source[2])})
		winner := slices.Index(want, best(want, source[2]))
		want[winner] = "**" + want[winner] + "**"
		assert.Equal(t, strings.Join(want, " "), strings.ReplaceAll(strings.Join(quoted[1+i][1:], " "), ",", ""), quoted[1+i][0])
	}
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

func TestTheManualLeavesTheProjectsGoalsToTheResults(t *testing.T) {
	goal := regexp.MustCompile(`(?i).*\bgoals?\b.*`)
	pages := readPages(t)
	require.Regexp(t, goal, pages["docs/results/benchmark.md"])
	for page, text := range pages {
		isManual := page == "README.md" || strings.HasPrefix(page, "docs/")
		if isManual && !strings.HasPrefix(page, "docs/results/") {
			assert.Empty(t, goal.FindAllString(text, -1), page)
		}
	}
}
