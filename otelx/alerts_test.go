package otelx_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

func promtool(t *testing.T, args ...string) {
	t.Helper()
	if _, err := exec.LookPath("promtool"); err != nil && !proc.Strict() {
		t.Skip("promtool is missing; run .ci/setup promtool")
	}
	out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestAlertsFireAndResolve(t *testing.T) {
	promtool(t, "test", "rules", "testdata/alerts_test.yml")
}

func TestTheJobsDashboardHasValidQueries(t *testing.T) {
	text, err := os.ReadFile("dashboard-jobs.json")
	require.NoError(t, err)
	var board dashboard
	require.NoError(t, json.Unmarshal(text, &board))
	require.NotEmpty(t, board.Panels)
	rules := []byte("groups:\n- name: panels\n  rules:\n")
	for i, p := range board.Panels {
		rules = fmt.Appendf(rules, "  - {record: panel%d, expr: %q}\n", i, strings.ReplaceAll(p.Targets[0].Expr, "$__rate_interval", "5m"))
	}
	file := filepath.Join(t.TempDir(), "panels.yml")
	require.NoError(t, os.WriteFile(file, rules, 0o600))
	promtool(t, "check", "rules", file)
}

func TestAlertsAndDashboardUseExactlyTheJobMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tel, _ := hourlyReplica(t, memstore.New(), nothing)
		time.Sleep(61 * time.Minute)
		exported := map[string]bool{}
		for _, m := range tel.collect(t) {
			if !strings.HasPrefix(m.Name, "distributed_lock.job.") {
				continue
			}
			exported[prometheusName(m)] = true
			for _, set := range pointsOf(m) {
				for _, kv := range set.ToSlice() {
					exported[underscores(string(kv.Key))] = true
				}
			}
		}
		for file, start := range map[string]string{"alerts.yml": "name: holdfast-jobs", "dashboard-jobs.json": "{"} {
			whole, err := os.ReadFile(file)
			require.NoError(t, err)
			_, text, _ := strings.Cut(string(whole), start)
			used := map[string]bool{}
			for _, name := range regexp.MustCompile(`distributed_lock_\w+`).FindAllString(text, -1) {
				used[name] = true
			}
			assert.Equal(t, exported, used, file)
		}
	})
}
