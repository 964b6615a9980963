package job_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/retry"
)

func interrupted(context.Context, time.Time) error { return guard.ErrUnavailable }

// attempts has the due time and the attempt of each event of a kind.
func (f *fleet) attempts(kind guard.JobKind) (lines []string) {
	for _, e := range f.reported(kind) {
		lines = append(lines, fmt.Sprint(e.Due.Format("15:04 "), e.Attempt+e.Missed))
	}
	return lines
}

func TestADueTimeThatIsGivenUpIsReportedOnce(t *testing.T) {
	for name, tc := range map[string]struct {
		opts []job.Option
		want string
	}{
		"at the limit":           {nil, "01:00 3"},
		"under AtMostOnce":       {[]job.Option{job.AtMostOnce()}, "01:00 1"},
		"when Retry is used up":  {[]job.Option{job.Retry(retry.Constant(time.Minute).Attempts(2))}, "01:00 4"},
		"when a retry is passed": {[]job.Option{job.Retry(retry.Constant(2 * time.Hour))}, "01:00 3"},
	} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, func(t *testing.T, f *fleet) {
				for range 2 {
					f.run(hourly, func(ctx context.Context, due time.Time) error {
						if due.Hour() == 1 {
							return interrupted(ctx, due)
						}
						return nil
					}, tc.opts...)
				}
				f.at("4h30m")
				assert.Equal(t, []string{tc.want}, f.attempts(guard.JobAbandoned))
				assert.Equal(t, job.Succeeded, f.status().State)
			})
		})
	}
}

func TestARunOfADeadProcessIsAbandonedOnlyIfNobodyRepeatsIt(t *testing.T) {
	for limit, want := range map[int][]string{1: {"01:00 1"}, 2: nil} {
		inFleet(t, func(t *testing.T, f *fleet) {
			first := f.run(hourly, takes(10*time.Minute), job.MaxInterruptions(limit))
			f.at("1h1m")
			first.cut.Store(true)
			f.run(hourly, succeed, job.MaxInterruptions(limit))
			f.at("2h30m")
			assert.Equal(t, []string{"01:00 1"}, f.attempts(guard.JobDied))
			assert.Equal(t, want, f.attempts(guard.JobAbandoned))
		})
	}
}

func TestAnOutcomeWhoseSaveLostItsAnswerIsReportedOnce(t *testing.T) {
	for kind, err := range map[guard.JobKind]error{guard.JobFailed: errors.New("no paper"), guard.JobAbandoned: guard.ErrUnavailable} {
		inFleet(t, func(t *testing.T, f *fleet) {
			m := f.member()
			f.runOn(m, hourly, func(context.Context, time.Time) error { m.cutAtSave.Store(true); return err }, job.AtMostOnce())
			f.at("1h1m")
			f.run(hourly, succeed)
			f.at("1h10m")
			assert.Empty(t, f.attempts(kind))
			m.cut.Store(false)
			f.at("1h50m")
			assert.Equal(t, []string{"01:00 1"}, f.attempts(kind))
		})
	}
}

func TestALastAttemptThatIsRecordedAfterAnOutageIsReportedThen(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.run(hourly, takes(10*time.Minute), job.MaxInterruptions(1))
		f.at("1h1m")
		m.cut.Store(true)
		f.at("1h20m")
		assert.Empty(t, f.attempts(guard.JobAbandoned))
		m.cut.Store(false)
		f.at("1h21m")
		assert.Equal(t, []string{"01:00 1"}, f.attempts(guard.JobAbandoned))
		assert.WithinDuration(t, f.start.Add(61*time.Minute), f.status().Runs[0].Ended, time.Minute, "it ended with its lease")
		f.at("2h30m")
		assert.Len(t, f.attempts(guard.JobAbandoned), 1)
	})
}

func TestMissedDueTimesWhoseSaveLostItsAnswerAreReportedOnce(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.run(hourly, succeed)
		m.cut.Store(true)
		f.at("3h30m")
		m.cutAtSave.Store(true)
		m.cut.Store(false)
		f.at("3h35m")
		f.run(hourly, succeed)
		f.at("3h40m")
		m.cut.Store(false)
		f.at("5h30m")
		assert.Equal(t, []string{"02:00 2"}, f.attempts(guard.JobMissed))
	})
}

func TestAPausedRepeatComesBeforeADueTimeOfAnotherSchedule(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		old := f.run(hourly, interrupted)
		f.at("1h0m1s")
		old.stop()
		f.run(job.Every(20*time.Second), succeed)
		f.at("1h0m25s")
		assert.Equal(t, []string{"01:00 dead 1", "01:00 succeeded 2", "01:00 succeeded 1"}, f.history())
	})
}

func TestALostAnswerIsReportedAfterTheEntryHasLeftTheHistory(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m, often := f.member(), job.Every(10*time.Second)
		f.runOn(m, often, func(ctx context.Context, due time.Time) error {
			if due.Sub(f.start) == 10*time.Second {
				m.cutAtSave.Store(true)
				return interrupted(ctx, due)
			}
			return nil
		}, job.AtMostOnce())
		f.at("11s")
		f.run(often, succeed, job.AtMostOnce())
		f.at("5m")
		m.cut.Store(false)
		f.at("15m")
		assert.Len(t, f.reported(guard.JobAbandoned), 1)
	})
}

func TestADeadRunOfOncePerIsNoAbandonedDueTime(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.at("1h")
		_, err := guard.OncePer(t.Context(), f.member().name, 30*time.Minute, func(context.Context) error { return guard.ErrUnavailable })
		require.Error(t, err)
		f.run(hourly, succeed)
		f.at("3h30m")
		assert.Empty(t, f.reported(guard.JobAbandoned))
	})
}

func TestARunThatALostRecordInterruptsIsReported(t *testing.T) {
	inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
		f.run(hourly, takes(10*time.Minute), job.AtMostOnce())
		f.at("1h5m1s")
		restart()
		f.at("2h30m")
		require.Equal(t, []string{"01:00 dead 1", "02:00 succeeded 1"}, f.history())
		assert.Empty(t, f.attempts(guard.JobMissed))
		assert.Equal(t, []string{"01:00 1"}, f.attempts(guard.JobDied))
		assert.Equal(t, []string{"01:00 1"}, f.attempts(guard.JobAbandoned))
	})
}

// The start of a run carries the news of missed due times, and is taken back when its answer is lost.
func TestNewsInAStartThatIsTakenBackIsReportedOnce(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		m := f.run(hourly, succeed)
		m.cut.Store(true)
		f.at("3h30m")
		m.cutAtSave.Store(true)
		m.cut.Store(false)
		f.at("3h35m")
		m.cut.Store(false)
		f.at("3h50m")
		assert.Equal(t, []string{"02:00 missed 2", "03:00 succeeded 1"}, f.history())
		assert.Equal(t, []string{"02:00 2"}, f.attempts(guard.JobMissed))
	})
}

// It depends on which replica notices the loss first, so the loss comes at several moments.
func TestARunThatALostRecordInterruptsIsAbandonedOnceWithAStandby(t *testing.T) {
	for i := 0; i < 30 && !t.Failed(); i++ {
		inVolatileFleet(t, func(t *testing.T, f *fleet, restart func()) {
			f.run(hourly, takes(20*time.Minute), job.AtMostOnce())
			f.at("1h0m3s")
			f.run(hourly, succeed, job.AtMostOnce())
			f.at("1h5m0.5s")
			time.Sleep(time.Duration(i) * time.Second)
			restart()
			f.at("1h50m")
			assert.LessOrEqual(t, len(f.reported(guard.JobDied)), 1, "died")
			assert.LessOrEqual(t, len(f.reported(guard.JobAbandoned)), 1, "abandoned")
		})
	}
}
