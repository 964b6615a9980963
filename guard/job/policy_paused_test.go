package job_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/runs"
)

// customHourly is a schedule that only its own replicas can list.
var customHourly job.Schedule = struct{ job.Schedule }{hourly}

func (f *fleet) pauseAt(offset string) {
	f.at(offset)
	require.NoError(f.t, job.Pause(f.t.Context(), f.member().name))
}

func (f *fleet) resumeAt(offset string) {
	f.at(offset)
	require.NoError(f.t, job.Resume(f.t.Context(), f.member().name))
}

func (f *fleet) stored() runs.Record {
	saved, err := guard.LoadSaved(f.t.Context(), f.member().name)
	require.NoError(f.t, err)
	record, ok := runs.Parse(saved.Value)
	require.True(f.t, ok)
	return record
}

// rewrite changes the stored record, as another release would.
func (f *fleet) rewrite(change func(*runs.Record)) {
	n, record := f.member().name, f.stored()
	change(&record)
	require.NoError(f.t, guard.Do(f.t.Context(), n, func(ctx context.Context) error {
		return guard.Save(runs.AsKeeper(ctx), n, 24*time.Hour, record)
	}))
}

func TestAPauseExcusesOnlyTheDueTimesInsideIt(t *testing.T) {
	pauses := map[string]struct {
		from, until string
		want        []string
		missed      int
	}{
		"none inside":      {"3h10m", "3h20m", []string{"03:00 missed 3"}, 3},
		"some inside":      {"3h10m", "5h20m", []string{"03:00 missed 3", "05:00 paused 2"}, 3},
		"none before":      {"10m", "2h20m", []string{"02:00 paused 2"}, 0},
		"one at its start": {"2h", "2h20m", []string{"01:00 missed 1", "02:00 paused 1"}, 1},
	}
	recorders := map[string]struct{ inPause, afterwards func(*fleet, job.Schedule) }{
		"Run in the pause":    {inPause: func(f *fleet, s job.Schedule) { f.run(s, succeed) }},
		"RunDue in the pause": {inPause: func(f *fleet, s job.Schedule) { assert.False(f.t, f.call(time.Since(f.start).String(), s)) }},
		"Run afterwards":      {afterwards: func(f *fleet, s job.Schedule) { f.run(s, succeed) }},
	}
	for kind, s := range map[string]job.Schedule{"listed": hourly, "custom": customHourly} {
		for pause, tc := range pauses {
			for recorder, look := range recorders {
				t.Run(strings.Join([]string{kind, pause, recorder}, ", "), func(t *testing.T) {
					inFleet(t, func(t *testing.T, f *fleet) {
						f.run(s, succeed).stop()
						f.pauseAt(tc.from)
						f.at(tc.until)
						if look.inPause != nil {
							look.inPause(f, s)
						}
						f.resumeAt(tc.until)
						if look.afterwards != nil {
							look.afterwards(f, s)
						}
						time.Sleep(30 * time.Minute)

						assert.Empty(t, f.called())
						assert.Equal(t, tc.missed == 0, f.status().State.Healthy())
						assert.Equal(t, tc.missed, f.reportedMissed())
						want := tc.want
						if countedByResume := kind == "custom" && look.inPause == nil; countedByResume && tc.missed > 1 {
							want = append([]string{"01:00 missed 1", "03:00 missed 2"}, want[1:]...)
						}
						assert.Equal(t, want, f.history())
					})
				})
			}
		}
	}
}

func (f *fleet) reportedMissed() (count int) {
	for _, e := range f.reported(guard.JobMissed) {
		count += e.Missed
	}
	return count
}

func TestRepeatRunsTheDueTimesThatWereMissedBeforeAPause(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(hourly, succeed).stop()
		f.pauseAt("3h10m")
		f.at("4h10m")
		assert.Equal(t, "2000-01-01T03:00:00Z", f.repeat(time.Time{}, nil))
		f.resumeAt("4h20m")
		assert.Equal(t, "2000-01-01T02:00:00Z", f.repeat(time.Time{}, nil))
		assert.Equal(t, "2000-01-01T01:00:00Z", f.repeat(time.Time{}, nil))
		require.ErrorIs(t, job.Repeat(t.Context(), f.member().name, time.Time{}, succeed), guard.ErrInvalid)
		assert.Equal(t, job.Succeeded, f.status().State)
	})
}

func TestRepeatSelectsOnlyARealDueTimeOfACustomScheduleThatNoReplicaHasCounted(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(customHourly, succeed).stop()
		f.pauseAt("2h10m")
		assert.Equal(t, "2000-01-01T01:00:00Z", f.repeat(time.Time{}, nil))
		f.resumeAt("3h10m")
		assert.False(t, f.status().State.Healthy())

		f.run(customHourly, succeed)
		assert.Equal(t, []string{"01:00 missed 1", "02:00 missed 1", "03:00 paused 1", "01:00 succeeded 1"}, f.history())
		assert.Equal(t, "2000-01-01T02:00:00Z", f.repeat(time.Time{}, nil))
	})
}

func TestASecondPauseOfACustomScheduleInventsNoMissedDueTime(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(customHourly, succeed).stop()
		f.pauseAt("50m")
		f.resumeAt("1h10m")
		f.pauseAt("1h20m")
		f.resumeAt("1h30m")
		require.ErrorIs(t, job.Repeat(t.Context(), f.member().name, time.Time{}, succeed), guard.ErrInvalid)
		f.run(customHourly, succeed)
		assert.Equal(t, []string{"01:00 paused 1"}, f.history())
		assert.Zero(t, f.reportedMissed())
	})
}

func TestADueTimeBetweenTwoPausesIsMissed(t *testing.T) {
	for kind, s := range map[string]job.Schedule{"listed": hourly, "custom": customHourly} {
		t.Run(kind, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				f.run(s, succeed).stop()
				f.pauseAt("1h10m")
				f.resumeAt("2h10m")
				f.pauseAt("3h10m")
				f.resumeAt("4h10m")
				f.run(s, succeed)
				assert.Equal(t, []string{"01:00 missed 1", "02:00 paused 1", "03:00 missed 1", "04:00 paused 1"}, f.history())
			})
		})
	}
}

func TestTheEntryOfTwoPausesDoesNotCoverADueTimeOfAnotherScheduleBetweenThem(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(cronIn(t, "30 1 * * *", "UTC"), succeed).stop()
		f.run(cronIn(t, "0 1,23 * * *", "UTC"), succeed).stop()
		f.pauseAt("10m")
		f.resumeAt("1h10m")
		f.pauseAt("22h")
		f.resumeAt("23h10m")
		assert.Equal(t, []string{"01:00 paused 1", "23:00 paused 1", "01:30 replaced 1"}, f.history())
	})
}

func TestADueTimeThatWaitsBehindALongRunIsMissedIfAPauseComesFirst(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.run(hourly, takes(70*time.Minute))
		f.pauseAt("2h5m")
		f.resumeAt("2h20m")
		f.at("2h50m")
		assert.Equal(t, []string{"01:00 succeeded 1", "02:00 missed 1"}, f.history())
		assert.Equal(t, 1, f.reportedMissed())
	})
}

func TestADueTimeWhoseStartWasTakenBackDoesNotRunAfterAPause(t *testing.T) {
	for _, recorder := range []string{"a replica", "Resume"} {
		t.Run(recorder, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				f.run(hourly, succeed).stop()
				f.at("1h")
				f.rewrite(func(r *runs.Record) {
					due := time.Now().UTC()
					r.Job.Open = runs.Open{Due: due, Began: due}
					r.Job.Cursors[0].After, r.Job.Cursors[0].Next = due, due.Add(time.Hour)
				})
				f.pauseAt("1h10m")
				if recorder == "a replica" {
					f.run(hourly, succeed)
					assert.Equal(t, []string{"01:00 missed 1"}, f.history())
				}
				f.resumeAt("1h20m")
				f.run(hourly, succeed)
				assert.Equal(t, []string{"01:00 missed 1"}, f.history())
			})
		})
	}
}

func TestAPauseDoesNotTurnAReplacedDueTimeIntoAMissedOne(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		before, after := cronIn(t, "30 2 * * *", "UTC"), cronIn(t, "0 2 * * *", "UTC")
		f.call("1h", before)
		require.True(t, f.call("2h", after))
		f.pauseAt("3h")
		f.resumeAt("3h10m")
		assert.Equal(t, []string{"02:00 succeeded 1", "02:30 replaced 1"}, f.history())
	})
}

func TestRequireSuccessAcceptsOnlyADueTimeInsideThePause(t *testing.T) {
	for kind, s := range map[string]job.Schedule{"the same schedule": hourly, "a new schedule": cronIn(t, "5 * * * *", "UTC")} {
		t.Run(kind, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				call := func(ctx context.Context) error {
					_, err := job.RunDue(ctx, f.member().name, s, succeed, job.RequireSuccess())
					return err
				}
				f.at("10m")
				f.run(cronIn(t, "0 0 1 6 *", "UTC"), succeed).stop()
				if s == hourly {
					f.run(s, succeed).stop()
				}
				f.pauseAt("1h10m")
				require.ErrorIs(t, call(t.Context()), job.ErrNotSucceeded)
				f.at("2h10m")
				require.NoError(t, call(t.Context()))
			})
		})
	}
}
