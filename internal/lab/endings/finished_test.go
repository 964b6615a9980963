package endings_test

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/runs"
	"github.com/holdfast-go/holdfast/retry"
)

// This file has the opposite direction: the work outlives a mishap of its inner call, and ends by itself.

// mishap happens to the inner call.
type mishap struct {
	name      string
	meet      func(context.Context, *world)
	held      bool // The second replica holds the inner lock.
	permanent bool // Work that fails afterwards has to say with retry.Permanent that it has handled the mishap.
}

const roundTrip = 20 * time.Millisecond

var mishaps = []mishap{
	{name: "own timeout in a request", meet: func(ctx context.Context, w *world) { w.tryInner(ctx, roundTrip/2) }},
	{name: "own timeout in the work", meet: meetTimeoutInWork},
	{name: "handled outage", permanent: true, meet: meetOutage},
	{name: "refusal", held: true, meet: func(ctx context.Context, w *world) { w.tryInner(ctx, time.Second) }},
	{name: "outage and then a refusal", held: true, meet: func(ctx context.Context, w *world) {
		meetOutage(ctx, w)
		w.tryInner(ctx, time.Minute)
	}},
	{name: "inner MaxHold", meet: func(ctx context.Context, w *world) { w.tryInner(ctx, 10*time.Second, guard.MaxHold(3*time.Second)) }},
}

func meetTimeoutInWork(ctx context.Context, w *world) {
	if !w.inner.finishesAlone() {
		w.tryInner(ctx, time.Second)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	assert.NoError(w, w.inner.run(ctx, w, w.first.Class("inner"), w.step))
}

func meetOutage(ctx context.Context, w *world) {
	w.link.down.Store(true)
	defer w.link.down.Store(false)
	w.tryInner(ctx, time.Second)
}

// tryInner makes an inner call that cannot finish within its timeout.
func (w *world) tryInner(ctx context.Context, timeout time.Duration, opts ...guard.Option) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	assert.Error(w, w.inner.run(ctx, w, w.first.Class("inner", opts...), w.step))
}

const attempts = 2 // It differs from the limit for interruptions.

var retriedJob = way{name: "job with Retry", run: runJob(job.Retry(retry.Constant(time.Second).Attempts(attempts)))}

func TestWorkThatEndsByItselfRunsOnceAndKeepsItsAnswer(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.DiscardHandler))
	for _, outer := range append(slices.Clone(ways), retriedJob) {
		for _, inner := range ways {
			for _, m := range mishaps {
				for end, result := range map[string]error{"finishes": nil, "fails": errOwn} {
					t.Run(outer.String()+"/"+inner.String()+"/"+m.name+"/"+end, func(t *testing.T) {
						synctest.Test(t, func(t *testing.T) { outlive(newWorld(t, outer, inner), m, result) })
					})
				}
			}
		}
	}
}

func outlive(w *world, m mishap, result error) {
	w.link.trip, w.body = roundTrip, "done"
	var rival sync.WaitGroup
	defer rival.Wait()
	if m.held {
		rival.Go(func() { assert.NoError(w, w.inner.run(w.Context(), w, w.second.Class("inner"), w.step)) })
		synctest.Wait()
	}
	if m.permanent {
		result = retry.Permanent(result)
	}
	calls, want := 0, 1
	if w.outer.name == retriedJob.name && result != nil && !m.permanent {
		want = attempts
	}
	fn := func(ctx context.Context) error {
		calls++
		m.meet(ctx, w)
		assert.NotEqual(w, guard.Interrupted, guard.Classify(ctx, result), guard.Cause(ctx))
		return result
	}
	err := w.outer.run(w.Context(), w, w.first.Class("outer"), fn)
	w.requireAnswer(result, err)
	require.Equal(w, want, calls, "runs of the work")

	// Another replica gets the same call, and finds what the first one has stored.
	switch w.outer.name {
	case "Idempotent":
		w.requireAnswer(result, w.outer.run(w.Context(), w, w.second.Class("outer"), fn))
	case "OncePer", "job", retriedJob.name:
		time.Sleep(time.Hour)
		assert.Equal(w, result == nil, w.outer.run(w.Context(), w, w.second.Class("outer"), fn) == nil)
		saved, err := guard.LoadSaved(w.Context(), w.operator.Name("outer", "x"))
		require.NoError(w, err)
		assert.NotEqual(w, runs.Dead, runs.Latest(saved.Value, saved.Time).State)
	}
	assert.Equal(w, want, calls, "runs of the work on both replicas")
}

func (w *world) requireAnswer(result, got error) {
	if result == nil {
		require.NoError(w, got)
		return
	}
	require.EqualError(w, got, result.Error())
	require.Equal(w, codes.Unknown, status.Code(got), "an interceptor has replaced the answer")
}
