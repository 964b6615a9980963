package memstore

import (
	"context"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/probe"
)

// Check implements [guard.Checker]. It fails only if ctx has ended, or during an outage; see [Store.SetOutage].
func (s *Store) Check(ctx context.Context) error { return s.Diagnose(ctx).Err() }

// Diagnose implements [guard.Checker]. It always warns that nothing outlives the process.
func (s *Store) Diagnose(ctx context.Context) guard.Findings {
	return append(probe.Run(ctx, s, probe.Options{Shared: true}), guard.Finding{
		Topic:  "persistence",
		Text:   "locks, cool-downs and saved values exist only in this process",
		Advice: "use another store if they must exclude other processes or survive a restart",
	})
}

// Address implements [guard.Checker]. It is empty, because there is no server.
func (*Store) Address() string { return "" }
