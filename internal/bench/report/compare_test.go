package report_test

import (
	"regexp"
	"testing"

	"github.com/holdfast-go/holdfast/internal/bench/report"
	"github.com/holdfast-go/holdfast/internal/bench/work"
)

func TestAComparisonShowsOneRunThatLosesLeasesOrFails(t *testing.T) {
	side := func(last work.Metrics) (s report.Side) {
		for rep, m := range []work.Metrics{{"lost": 0}, {"lost": 0}, last} {
			s.Results = append(s.Results, work.Result{Workload: "w5", Shape: "9 leases", Contestant: "holdfast", Rep: rep, Metrics: m})
		}
		return s
	}
	table := report.Compare(side(work.Metrics{"lost": 7}), side(nil))
	if row := `\| lost, worst run +\| 7\.00 +\| failed +\|`; !regexp.MustCompile(row).MatchString(table) {
		t.Errorf("no row like %s in\n%s", row, table)
	}
}
