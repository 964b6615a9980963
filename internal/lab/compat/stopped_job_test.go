package compat_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

// The current code stops a run, the release repeats it and is killed, and the current code repeats it again.
func TestAStoppedRunChangesHandsWithARelease(t *testing.T) {
	eachRelease(t, stoppedRunChangesHands)
}

func stoppedRunChangesHands(t *testing.T, old version) {
	const period = 366 * 24 * time.Hour
	p := startPair(t, startRedis(t), old, current)
	req := p.job("stopped")
	req.Op, req.Period = protocol.RunJob, period
	name := p.ownName(req)
	var due time.Time
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	_, err := job.RunDue(ctx, name, job.Every(period), func(_ context.Context, at time.Time) error {
		due = at
		stop()
		return context.Canceled
	}, job.CatchUp(period))
	require.ErrorIs(t, err, context.Canceled)

	repeat := p.a.enter(req)
	require.Equal(t, due.Format(time.RFC3339Nano), repeat.Value)
	p.a.kill()

	require.Equal(t, repeat.Value, p.b.enter(req).Value)
}
