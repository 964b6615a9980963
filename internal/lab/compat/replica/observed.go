//go:build !cf3c786 && !a32893e && !721cc7e && !3564f4d

package main

import (
	"context"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

func init() { newerOps[protocol.DoObserved] = (*replica).doObserved } //nolint:gochecknoinits // The build constraint decides whether the operation exists.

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
