package main

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

func (r *replica) runJob(ctx context.Context, c call) (protocol.Event, error) {
	name := r.locks.With(guard.TTL(protocol.JobTTL)).Name(c.Name...)
	return protocol.Event{}, job.Run(ctx, name, job.Every(c.Period), func(ctx context.Context, due time.Time) error {
		c.report(protocol.Event{Entered: true, Token: int64(fence.From(ctx)), Value: due.Format(time.RFC3339Nano)})
		if c.Op == protocol.RunBriefJob {
			return nil
		}
		<-ctx.Done()
		return context.Cause(ctx)
	})
}
