package network_test

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const repository = "../../../../.."

// The manual has a number of seconds in most cells of its table, and one of these in the others.
const (
	locksAreLost = "**locks lost**"
	doesNotApply = "–"
)

// manual has the cells of the manual's table by the headings of their row and column.
type manual map[string]map[string]string

// readManual returns the table of the times to recover.
func readManual(t *testing.T) manual { return readTable(t, "Store") }

// readTable returns the table whose first column has that heading.
func readTable(t *testing.T, firstHeading string) manual {
	page, err := os.ReadFile(repository + "/docs/stores.md")
	require.NoError(t, err)
	_, section, found := strings.Cut(string(page), "\n## Network trouble\n")
	require.True(t, found, "the manual has no section on network trouble")
	_, table, found := strings.Cut(section, "\n| "+firstHeading+" ")
	require.True(t, found, "the section has no table %q", firstHeading)
	table, _, _ = strings.Cut(table, "\n\n")

	lines := strings.Split(strings.TrimRight(table, "\n"), "\n")
	cells := func(line string) []string { return strings.Split(strings.Trim(line, "| "), " | ") }
	columns, m := cells(lines[0]), manual{}
	for _, line := range lines[2:] {
		heading, figures := cells(line)[0], cells(line)[1:]
		require.Len(t, figures, len(columns), heading)
		m[heading] = map[string]string{}
		for i, column := range columns {
			m[heading][column] = figures[i]
		}
	}
	return m
}

// timeToRecover returns what the manual promises for a cell that can be cured.
func (m manual) timeToRecover(c cell) (time.Duration, error) {
	return time.ParseDuration(m[c.row.heading][c.trouble.heading] + "s")
}

// limits are what the manual says that a holder outlasts.
type limits struct {
	outage, login         time.Duration // from its table of limits
	silence, distantLogin time.Duration // from its description of the trouble Silent
}

func readLimits(t *testing.T, r row) limits {
	table := readTable(t, "Limit")
	seconds := func(heading string) time.Duration {
		limit, err := time.ParseDuration(table[heading][r.limitsHeading()] + "s")
		require.NoError(t, err, "%s: the manual has no limit %q", r.name, heading)
		return limit
	}
	return limits{outage: seconds("Outage"), login: seconds("Login"), silence: r.silence(), distantLogin: r.distantLogin()}
}

func TestTheManualHasTheLimitsOfEachStore(t *testing.T) {
	for _, r := range rows {
		assert.Greater(t, readLimits(t, r).outage, failoverTime, r.name)
	}
}

func TestTheManualHasTheCellsOfTheTableAndNoOthers(t *testing.T) {
	m, tested := readManual(t), manual{}
	for _, r := range rows {
		if tested[r.heading] == nil {
			tested[r.heading] = map[string]string{}
			for _, trouble := range troubles {
				if trouble.hasFigure() {
					tested[r.heading][trouble.heading] = doesNotApply
				}
			}
		}
		for _, c := range r.cells() {
			if !c.trouble.hasFigure() {
				continue
			}
			figure := locksAreLost
			if !c.isIncurable() {
				_, err := m.timeToRecover(c)
				require.NoError(t, err, "%s: the manual has no figure", c)
				figure = m[r.heading][c.trouble.heading]
			}
			tested[r.heading][c.trouble.heading] = figure
		}
	}
	assert.Equal(t, tested, m)
}

func TestEachIncurableCellExists(t *testing.T) {
	var cells []string
	for _, r := range rows {
		for _, c := range r.cells() {
			cells = append(cells, c.String())
		}
	}
	assert.Subset(t, cells, slices.Collect(maps.Keys(incurable)))
}
