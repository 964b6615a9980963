// Package endings_test puts each way to run work around each other one, and ends the work in each
// way, in virtual time.
package endings_test

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/job"
)

// ending happens one minute into the first step.
type ending struct {
	name   string
	happen func(*world)

	// It reports whether all work finishes at its first attempt. Idempotent shields its handler, and
	// OncePer reserves its name beyond an outage.
	survives func(outer, inner string) bool
}

func never(string, string) bool { return false }

func reserves(way string) bool { return way == "Idempotent" || way == "OncePer" }

var endings = []ending{
	{"deadline", func(*world) {}, never},
	{"cancellation", func(w *world) { w.cancel() }, func(outer, inner string) bool { return outer == "Idempotent" || inner == "Idempotent" }},
	{"lost outer lock", func(w *world) { w.breakLock("outer") }, func(outer, _ string) bool { return outer == "Idempotent" }},
	{"lost inner lock", func(w *world) { w.breakLock("inner") }, func(_, inner string) bool { return inner == "Idempotent" }},
	{"short outage", func(w *world) { w.outage(12 * time.Second) }, func(_, inner string) bool { return reserves(inner) }},
	{"long outage", func(w *world) { w.outage(2 * time.Minute) }, func(outer, inner string) bool { return reserves(outer) && reserves(inner) }},
	{"Close", func(w *world) { assert.NoError(w, w.first.Close(w.Context())) }, never},
	{"Shutdown", func(w *world) { assert.NoError(w, w.first.Shutdown(w.Context())) }, func(outer, inner string) bool { return outer != "Lead" && inner != "Lead" }},
	{"Shutdown out of time", func(w *world) {
		ctx, cancel := context.WithTimeout(w.Context(), 25*time.Second)
		defer cancel()
		if err := w.first.Shutdown(ctx); err != nil {
			assert.ErrorIs(w, err, context.DeadlineExceeded)
			assert.NotContains(w, err.Error(), "stay taken")
		}
	}, never},
	{"panic", func(w *world) { w.panics.Store(true) }, never},
}

// endsOnlyTheCaller reports whether RunToCompletion protects all work from e.
func (e ending) endsOnlyTheCaller() bool { return e.name == "deadline" || e.name == "cancellation" }

// sparesBegunWork reports whether RunToCompletion lets a step that has begun finish, even if e refuses the next.
func (e ending) sparesBegunWork() bool {
	return e.endsOnlyTheCaller() || e.name == "Close" || e.name == "Shutdown"
}

func TestUnfinishedWorkIsNeverASuccess(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.DiscardHandler))
	for _, outer := range ways {
		for _, inner := range ways {
			for _, end := range endings {
				t.Run(outer.String()+"/"+inner.String()+"/"+end.name, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { play(newWorld(t, outer, inner), end) })
				})
			}
		}
	}
}

func play(w *world, end ending) {
	limit := day
	if end.name == "deadline" {
		limit = time.Minute
	}
	ctx, cancel := context.WithTimeout(w.Context(), limit)
	defer cancel()
	w.cancel = cancel
	first := make(chan error, 1)
	go func() { first <- w.call(ctx, w.first) }()
	time.Sleep(time.Minute)
	end.happen(w)
	err := <-first
	outlastsCaller := w.outer.finishesAlone() && end.endsOnlyTheCaller()
	survives := outlastsCaller || end.survives(w.outer.name, w.inner.name)
	require.Equal(w, !survives, w.cutShort.Load(), "whether the ending has cut the work short")
	if outlastsCaller || end.name == "Shutdown" && survives {
		require.NoError(w, err)
	}
	if w.inner.finishesAlone() {
		stepSurvives := survives || end.sparesBegunWork()
		require.Equal(w, !stepSurvives, w.stepCutShort.Load(), "whether the ending has cut a step short")
	}

	// Another replica gets the same call, and with it whatever the first one has stored.
	time.Sleep(2 * time.Minute)
	w.panics.Store(false)
	_ = w.call(w.Context(), w.second)
	if w.outer.name == "job" {
		judgeJob(w, end)
	}
}

// judgeJob demands that the job has finished, unless something forbids a repeat. Then it has to
// show as failed.
func judgeJob(w *world, end ending) {
	info := w.job("outer")
	_, finished := w.finished.Load("outer")
	switch {
	case end.name == "panic":
		assert.Equal(w, job.Failed, info.State)
		assert.Len(w, info.Runs, 1)
	case finished:
		assert.Equal(w, job.Succeeded, info.State)
	default:
		assert.True(w, reserves(w.inner.name), "the job is left half done: %+v", info.Runs)
		assert.Equal(w, job.Failed, info.State)
		assert.True(w, slices.ContainsFunc(info.Runs, func(a job.Attempt) bool { return a.State == job.Dead }), "no repeat: %+v", info.Runs)
	}
}
