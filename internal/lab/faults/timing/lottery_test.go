package timing_test

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/lab/faults/lottery"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/seeded"
)

// These tests play the short share of the lottery. A line that they print ends with
// the command that repeats the play.

func TestNoSettingsBreakTheLock(t *testing.T) {
	for _, total := range draw(t, map[lottery.Ground]int{lottery.Memory: 1000, lottery.Redis: 40 * runtime.NumCPU()}) {
		assert.Greater(t, total.Overs, total.Plays/4, "names went from one process to another too rarely to show anything")
		assert.Greater(t, total.Keeps, total.Plays/10, "names were kept too rarely")
	}
}

func TestNoSettingsBreakTheLockInPostgreSQL(t *testing.T) {
	postgres.Program("postgres").Require(t) // or it says what is missing
	for _, total := range draw(t, map[lottery.Ground]int{lottery.Postgres: 10 * runtime.NumCPU()}) {
		assert.Positive(t, total.Overs, "no name went from one process to another")
	}
}

func TestNoSettingsBreakTheLockInEtcd(t *testing.T) {
	for _, total := range draw(t, map[lottery.Ground]int{lottery.Etcd: 20 * runtime.NumCPU()}) {
		assert.Positive(t, total.Overs, "no name went from one process to another")
	}
}

// Each ground gets one server, since starting one takes longer than several plays.
func TestNoSettingsBreakTheLockInMariaDBAndKubernetes(t *testing.T) {
	for on, plays := range map[lottery.Ground]int{lottery.MariaDB: 6, lottery.Kubernetes: 4} {
		t.Run(string(on), func(t *testing.T) {
			t.Parallel()
			total := play(t, lottery.Share{Plays: map[lottery.Ground]int{on: plays}, Side: 1, Logs: true})[0]
			assert.Positive(t, total.Grants, "nobody got a lock")
			assert.NotEmpty(t, total.Faults)
		})
	}
}

func draw(t *testing.T, plays map[lottery.Ground]int) []*lottery.Total {
	t.Helper()
	return play(t, lottery.Share{Plays: plays})
}

func play(t *testing.T, share lottery.Share) []*lottery.Total {
	t.Helper()
	share.Seed, share.Say = seeded.Seed(), t.Logf
	t.Logf("seed %d", share.Seed)
	totals, err := share.Do()
	require.NoError(t, err)
	for _, total := range totals {
		for _, found := range total.Lines() {
			t.Error(found)
		}
	}
	return totals
}
