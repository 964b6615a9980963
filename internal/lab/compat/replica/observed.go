package main

import (
	"context"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

// lastOutcome is an observer for one call.
type lastOutcome struct{ guard.Outcome }

func (*lastOutcome) Begin(ctx context.Context, _ guard.Call) context.Context { return ctx }
func (*lastOutcome) Event(context.Context, guard.Event)                      {}
func (l *lastOutcome) End(_ context.Context, o guard.Outcome)                { l.Outcome = o }

func (r *replica) doObserved(ctx context.Context, c call) (protocol.Event, error) {
	seen := &lastOutcome{}
	err := guard.Do(ctx, r.locks.With(guard.Observe(seen)).Name(c.Name...), c.work)
	return protocol.Event{Count: seen.Blocked}, err
}
