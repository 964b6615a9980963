package job_test

import (
	"context"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
)

// These tests give a job guard.RunToCompletion.

var withOvertime = guard.RunToCompletion(10 * time.Minute)

// cancelledAfter returns the context of a caller that leaves after d.
func cancelledAfter(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(d, cancel)
	return ctx
}

// verbsWithAFunction each run fn once at 02:00, for a job that has succeeded at 01:00.
var verbsWithAFunction = map[string]func(ctx context.Context, n guard.Name, fn work) error{
	"RunDue": func(ctx context.Context, n guard.Name, fn work) error {
		_, err := job.RunDue(ctx, n, hourly, fn)
		return err
	},
	"RunDue with RequireSuccess": func(ctx context.Context, n guard.Name, fn work) error {
		_, err := job.RunDue(ctx, n, hourly, fn, job.RequireSuccess())
		return err
	},
	"RunNow": job.RunNow,
	"Repeat": func(ctx context.Context, n guard.Name, fn work) error {
		return job.Repeat(ctx, n, time.Now().Truncate(time.Hour).Add(-time.Hour), fn)
	},
}

// afterOneRun runs test at 02:00, for a job that has succeeded at 01:00 and has no replica.
func afterOneRun(t *testing.T, name string, test func(*testing.T, *fleet)) {
	t.Run(name, func(t *testing.T) {
		inFleet(t, func(t *testing.T, f *fleet) {
			f.at("1h")
			_, err := job.RunDue(t.Context(), f.member().name, hourly, succeed)
			require.NoError(t, err)
			f.at("2h")
			test(t, f)
		})
	})
}

func TestARunFinishesInItsOvertime(t *testing.T) {
	for name, verb := range verbsWithAFunction {
		afterOneRun(t, name, func(t *testing.T, f *fleet) {
			require.NoError(t, verb(cancelledAfter(t, time.Second), f.member(withOvertime).name, takes(10*time.Minute)))
			runs := f.status().Runs
			require.Len(t, runs, 2)
			assert.Equal(t, job.Succeeded, runs[0].State)
		})
	}
}

func TestAStoppedReplicaFinishesItsRunAndNobodyRepeatsIt(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		first := f.runOn(f.member(withOvertime), hourly, takes(5*time.Minute))
		f.at("1h1m")
		f.run(hourly, succeed)
		first.stop()
		assert.Equal(t, time.Hour+5*time.Minute, time.Since(f.start))
		f.at("1h30m")
		assert.Equal(t, []string{"01:00"}, f.called())
		assert.Equal(t, []string{"01:00 succeeded 1"}, f.history())
	})
}

func TestARunThatUsesUpItsOvertimeIsRepeated(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		first := f.runOn(f.member(withOvertime), hourly, takes(time.Hour))
		f.at("1h1m")
		f.run(hourly, succeed)
		first.stop()
		assert.Equal(t, time.Hour+11*time.Minute, time.Since(f.start))
		f.at("1h30m")
		assert.Equal(t, []string{"01:00", "01:00"}, f.called())
		assert.Equal(t, job.Succeeded, f.status().State)
	})
}

func TestAnOutcomeFromOvertimeIsSavedInSpiteOfALongRefusal(t *testing.T) {
	afterOneRun(t, "RunDue", func(t *testing.T, f *fleet) {
		m := f.member(withOvertime)
		_, err := job.RunDue(cancelledAfter(t, time.Second), m.name, hourly, func(ctx context.Context, due time.Time) error {
			m.noSave.Store(true)
			time.AfterFunc(2*time.Minute, func() { m.noSave.Store(false) })
			return takes(2*time.Second)(ctx, due)
		})
		require.NoError(t, err)
		assert.Equal(t, []string{"01:00 succeeded 1", "02:00 succeeded 1"}, f.history())
	})
}

func TestAFunctionDoesNotBeginForACallerThatHasLeftWhileItsStartWasSaved(t *testing.T) {
	verbs := map[string]func(context.Context, guard.Name, work) error{
		"Run": func(ctx context.Context, n guard.Name, fn work) error { return job.Run(ctx, n, hourly, fn) },
	}
	maps.Copy(verbs, verbsWithAFunction)
	for name, verb := range verbs {
		afterOneRun(t, name, func(t *testing.T, f *fleet) {
			m := f.member(withOvertime)
			m.noSave.Store(true)
			time.AfterFunc(2*time.Second, func() { m.noSave.Store(false) })
			require.ErrorIs(t, verb(cancelledAfter(t, time.Second), m.name, f.noting(succeed)), context.Canceled)
			assert.Empty(t, f.called())
			assert.Equal(t, []string{"01:00 succeeded 1"}, f.history())
		})
	}
}

// leavingAtEnd is an observer that cuts a member's link once its lock is released, and ends the caller a second later.
type leavingAtEnd struct {
	*fleet
	member *member
	leave  func()
}

func (o leavingAtEnd) End(context.Context, guard.Outcome) {
	o.member.cut.Store(true)
	time.AfterFunc(time.Second, o.leave)
}

func TestRequireSuccessIsMetIfTheCallerLeavesDuringTheLastRead(t *testing.T) {
	afterOneRun(t, "RunDue", func(t *testing.T, f *fleet) {
		ctx, leave := context.WithCancel(t.Context())
		m := f.member(withOvertime)
		ran, err := job.RunDue(ctx, m.name.With(guard.Observe(leavingAtEnd{f, m, leave})), hourly, succeed, job.RequireSuccess())
		require.NoError(t, err)
		assert.True(t, ran)
		assert.Error(t, ctx.Err(), "the read has lasted until the caller left")
	})
}

// cutAtGrant is an observer that makes the store unreachable once a member has the lock.
type cutAtGrant struct {
	*fleet
	member *member
}

func (o cutAtGrant) Event(_ context.Context, e guard.Event) {
	if e.Kind == guard.Granted {
		o.member.cut.Store(true)
	}
}

func TestTheRequestsBeforeAFunctionOrWithoutOneGetNoOvertime(t *testing.T) {
	for name, call := range map[string]func(context.Context, guard.Name) error{
		"Pause":  job.Pause,
		"Resume": job.Resume,
		"Forget": job.Forget,
		"RunNow": func(ctx context.Context, n guard.Name) error { return job.RunNow(ctx, n, succeed) },
	} {
		afterOneRun(t, name, func(t *testing.T, f *fleet) {
			const outage = 10 * time.Second
			m, began := f.member(withOvertime), time.Now()
			time.AfterFunc(outage, func() { m.cut.Store(false) })
			n := m.name.With(guard.Observe(cutAtGrant{f, m}))
			require.ErrorIs(t, call(cancelledAfter(t, time.Second), n), context.Canceled)
			assert.Less(t, time.Since(began), outage)
			assert.Equal(t, job.Succeeded, f.status().State)
			assert.Equal(t, []string{"01:00 succeeded 1"}, f.history())
		})
	}
}
