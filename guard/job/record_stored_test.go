package job_test

import (
	"context"
	_ "embed"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// storedRecord has every field that release 721cc7e stores. Such records are in users' stores, so do
// not edit the file: add another one for new fields.
//
//go:embed testdata/record.json
var storedRecord string

// stoppedRecord has the fields for orderly stops and paused repeats.
//
//go:embed testdata/record-stopped.json
var stoppedRecord string

// pausedRecord has the fields for pauses, repeats, replaced due times and lost records.
//
//go:embed testdata/record-paused.json
var pausedRecord string

// plant stores a record under the job's name, which it returns.
func (f *fleet) plant(record string) guard.Name {
	n := f.member().name
	require.NoError(f.t, guard.Do(f.t.Context(), n, func(ctx context.Context) error {
		return guard.Save(runs.AsKeeper(ctx), n, time.Hour, json.RawMessage(record))
	}))
	return n
}

func TestAPausedJobResumesFromAStoredRecord(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("4h10m")
		n := f.plant(pausedRecord)
		f.run(hourly, succeed)
		assert.Equal(t, "ann@laptop", f.status().PausedBy)
		assert.True(t, f.status().Last().Repeat)
		f.at("5h10m")
		require.NoError(t, job.Resume(t.Context(), n))
		f.at("6h")
		assert.Equal(t, []string{"02:00 unknown 2", "02:30 replaced 1", "02:00 succeeded 1", "05:00 paused 3", "06:00 succeeded 1"}, f.history())
	})
}

func TestStoredRecordIsRewrittenWithoutLoss(t *testing.T) {
	for _, stored := range []string{storedRecord, stoppedRecord, pausedRecord} {
		record, ok := runs.Parse(stored)
		require.True(t, ok)
		text, err := record.JSON()
		require.NoError(t, err)
		assert.JSONEq(t, stored, string(text))
	}
}

func TestJobResumesFromAStoredRecord(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("5h10m")
		n := f.plant(storedRecord)
		assert.WithinDuration(t, f.start.Add(141*time.Minute), f.status().LastSuccess, 0)

		custom := struct{ job.Schedule }{job.Every(2 * time.Hour)}
		for _, s := range []job.Schedule{cronIn(t, "30 7 * * *", "Europe/Berlin"), custom} {
			f.run(s, succeed)
			f.run(hourly, succeed) // The schedule that starts last comes first, so this restores the order.
		}
		f.at("5h29m")
		saved, err := guard.LoadSaved(t.Context(), n)
		require.NoError(t, err)
		assert.JSONEq(t, storedRecord, saved.Value, "each schedule finds its fingerprint, and the retry waits")

		f.at("6h31m")
		assert.Equal(t, []string{
			"02:00 failed 1", "02:20 succeeded 1", "04:00 missed 2", "05:00 dead 1", "05:00 failed 2",
			"05:00 succeeded 3", "06:00 succeeded 1", "06:30 succeeded 1",
		}, f.history())
	})
}
