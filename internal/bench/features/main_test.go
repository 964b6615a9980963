package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

var leastEffort = effort{trip: time.Millisecond, calls: 1, linkCalls: 1, budget: time.Second}

// Each call checks its own effect, so an error means that a row would measure something else than it says.
func TestEveryFeatureIsMeasuredOnEachOfItsStores(t *testing.T) {
	t.Chdir("..")
	p, err := config{smallOnly: true, effort: leastEffort}.measure(t.Context())
	proc.Check(t, err)
	for _, r := range p.rows {
		for _, kind := range storeKinds {
			c, measured := r.costs[kind.name]
			require.Equal(t, r.feature.runsOn(kind.name), measured, "%s on %s", r.feature.name, kind.name)
			if measured {
				assert.Positive(t, c.roundTrips, "%s on %s", r.feature.name, kind.name)
				assert.Positive(t, c.allocations, "%s on %s", r.feature.name, kind.name)
			}
			if strings.HasPrefix(r.feature.name, "`holdfast ") {
				assert.Greater(t, c.allocations, 5000, "%s counts the command's own allocations", r.feature.name)
			}
		}
	}
}

func TestFlagsThatSelectNothingAreAnError(t *testing.T) {
	for _, c := range []config{{feature: "no such feature"}, {store: "MySQL"}} {
		_, err := c.measure(t.Context())
		assert.ErrorContains(t, err, "select nothing")
	}
}

func TestAMissedGoalIsShown(t *testing.T) {
	p := &page{rows: config{feature: listName}.rows(), stores: []storeName{onPostgres}}
	for trips, verdict := range map[int]string{250: "| 250 | 250 | met |", 251: "| 251 | 250 | missed |"} {
		p.rows[1].costs[onPostgres] = cost{roundTrips: trips}
		assert.Contains(t, p.markdown(), verdict)
	}
}

func TestThePublishedPageHasEveryRowAndGoal(t *testing.T) {
	t.Chdir("..")
	published, err := os.ReadFile(resultsPage)
	require.NoError(t, err)
	for _, r := range (config{}).rows() {
		assert.Contains(t, string(published), "| "+r.feature.name+" | "+r.size.String()+" |")
	}
	assert.Equal(t, len(goals), strings.Count(string(published), "| met |")+strings.Count(string(published), "| missed |"))
}
