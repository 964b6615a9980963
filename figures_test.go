package holdfast_test

import (
	"cmp"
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

func TestPerformanceQuotesEveryComparisonWithAnotherLibrary(t *testing.T) {
	pages := readPages(t)
	var want, got [][]string
	for _, row := range tableAfter(t, pages["docs/results/benchmark.md"], "## Comparison")[1:] {
		if peer := row[2]; peer != "–" && !strings.HasPrefix(peer, "autopipeline") { // That is a bare client, not a library.
			want = append(want, row[3:6])
		}
	}
	for _, row := range tableAfter(t, pages["docs/performance.md"])[1:] {
		got = append(got, row[2:])
	}
	assert.Equal(t, want, got)
}
