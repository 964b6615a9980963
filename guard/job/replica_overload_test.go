package job_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/testenv/peak"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

func overload() peak.Load {
	quiet := guard.Observe(guard.Log(slog.New(slog.DiscardHandler))) // Each run that is cancelled would be a warning.
	return peak.Load{Times: 5, Replicas: 1, Lasts: 10 * time.Second, Options: []guard.Option{quiet}}
}

func TestAnOverloadedLockPassesOverNoRunOfAJob(t *testing.T) {
	tier.SlowUnderRace(t)
	result := overload().Play(t, func(ctx context.Context, n guard.Name, work func(context.Context) error) error {
		return job.RunNow(ctx, n, func(ctx context.Context, _ time.Time) error { return work(ctx) })
	})
	assert.Greater(t, result.Cut(), 100)
	assert.Empty(t, result.PassedOver())
}

func TestAnOverloadedLockInsideAJobStaysUseful(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		result := overload().PlayInBubble(t, func(ctx context.Context, locks *guard.Guard, work func(context.Context) error) error {
			return job.RunNow(ctx, locks.Name("job", time.Now().String()), func(ctx context.Context, _ time.Time) error {
				return guard.Do(ctx, locks.Name("hot"), work)
			})
		})
		assert.GreaterOrEqual(t, result.Useful(), 0.7)
	})
}
