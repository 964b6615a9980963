package job_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

func recordedCron(t *testing.T, line string) job.Schedule {
	t.Helper()
	s, err := job.RecordedCron(line, time.UTC)
	require.NoError(t, err)
	return s
}

func TestALineThatLinuxReadsDifferentlyIsRefusedWithOneThatHasTheSameDueTimes(t *testing.T) {
	for line, corrected := range map[string]string{
		"0 3 1-7 * */7":       "0 3 1-7 * 0-6/7",
		"0 3 */2 * 1":         "0 3 1-31/2 * 1",
		"0 3 ?/2 * 0-6":       "0 3 1-31/2 * 0-6",
		"*/30 3 */2 */2 */2":  "*/30 3 1-31/2 */2 0-6/2",
		"0 3 */100,1-7 3 MON": "0 3 1-31/100,1-7 3 mon",
		"0 3 1,* * 1":         "0 3 * * 1",
		"0 3 1-30 * 1,*":      "0 3 1-30 * *",
	} {
		_, err := job.Cron(line, time.UTC)
		require.ErrorIs(t, err, guard.ErrInvalid, line)
		require.ErrorContains(t, err, fmt.Sprintf("write %q", corrected))

		before, after := recordedCron(t, line), cronIn(t, corrected, "UTC")
		for due := time.Unix(0, 0).UTC(); due.Year() < 1980; due = before.Next(due) {
			require.Equal(t, before.Next(due), after.Next(due), line)
		}
	}
}

func TestALineThatLinuxRunsOnTheSameDaysIsAccepted(t *testing.T) {
	for _, line := range []string{
		"0 3 */2 * *", "0 3 * * */2", "0 3 */1 * 1", "0 3 ? * mon", "0 3 1,15 * mon", "*/5 */2 * */3 *", "@weekly", "@every 90s",
		"0 3 1-31 * 0-6,*", "0 3 1-30 4,6 1,*",
	} {
		_, err := job.Cron(line, time.UTC)
		assert.NoError(t, err, line)
	}
}

// The job is due at 03:00 on odd days and on Mondays, and virtual time begins on Saturday, 1 January. The old replicas
// run that day's due time. The new ones may start much later, since their first deploy has failed on the old line.
func TestAJobWhoseRecordHasARefusedLineLosesNoDueTimeOnceThatIsCorrected(t *testing.T) {
	serves := map[string]func(*fleet, job.Schedule, work) (stop func()){
		"Run":    func(f *fleet, s job.Schedule, fn work) func() { return f.run(s, fn).stop },
		"RunDue": (*fleet).poll,
	}
	for caller, serve := range serves {
		for name, tc := range map[string]struct {
			oldStops, newStarts string
			missed              int
			days                []int
		}{
			"between due times":       {"12h", "13h", 0, []int{1, 3, 5, 7}},
			"beside the old replicas": {"60h", "13h", 0, []int{1, 3, 5, 7}},
			"just after a due time":   {"12h", "51h30s", 0, []int{1, 3, 5, 7}},
			"long after a due time":   {"12h", "80h", 0, []int{1, 3, 5, 7}},
			"after two due times":     {"12h", "100h", 1, []int{1, 5, 7}},
		} {
			t.Run(caller+"/"+name, func(t *testing.T) {
				inFleet(t, func(t *testing.T, f *fleet) {
					var days []int
					note := func(_ context.Context, due time.Time) error {
						f.mu.Lock()
						defer f.mu.Unlock()
						days = append(days, due.Day())
						return nil
					}
					oldStops, err := time.ParseDuration(tc.oldStops)
					require.NoError(t, err)
					time.AfterFunc(oldStops, serve(f, recordedCron(t, "0 3 */2 * 1"), note))
					f.at(tc.newStarts)
					stop := serve(f, cronIn(t, "0 3 1-31/2 * 1", "UTC"), note)
					f.at("150h")
					stop()

					assert.Equal(t, tc.days, days)
					assert.Len(t, f.reported(guard.JobMissed), tc.missed)
					assert.Equal(t, job.Succeeded, f.status().State)
					assert.Equal(t, "0 3 1-31/2 * 1 (UTC)", f.status().Schedule)
				})
			})
		}
	}
}

// poll calls RunDue now and every half hour, until it is stopped.
func (f *fleet) poll(s job.Schedule, fn work) (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	n := f.member().name
	go func() {
		for ctx.Err() == nil {
			_, err := job.RunDue(f.t.Context(), n, s, fn)
			assert.NoError(f.t, err)
			_ = takes(30*time.Minute)(ctx, time.Time{}) // It fails only when ctx has ended.
		}
	}()
	return cancel
}
