package stores

import (
	"context"
	"math"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/optional"
)

// This file forwards the optional methods of a store. A Guard looks for some of them when it is created, so before there
// is a store to unwrap.

var _ interface {
	Backend
	optional.All
} = (*Deferred)(nil)

// partOf returns the optional interface T of the store that last served calls. An interim store may have granted a lease.
func partOf[T any](d *Deferred) (part T, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return guard.As[T](d.latest)
}

// Shard implements [optional.Sharder].
func (d *Deferred) Shard(name string) string {
	if store, ok := partOf[optional.Sharder](d); ok {
		return store.Shard(name)
	}
	return ""
}

// MayGrantLate implements [optional.LateGranter].
func (d *Deferred) MayGrantLate(owner string) bool {
	store, ok := partOf[optional.LateGranter](d)
	return ok && store.MayGrantLate(owner)
}

// AgeTolerance implements [optional.AgeTolerator].
func (d *Deferred) AgeTolerance() time.Duration {
	if store, ok := partOf[optional.AgeTolerator](d); ok {
		return store.AgeTolerance()
	}
	return math.MaxInt64
}

// SilenceAdvice implements [optional.SilenceAdviser].
func (d *Deferred) SilenceAdvice() string {
	if store, ok := partOf[optional.SilenceAdviser](d); ok {
		return store.SilenceAdvice()
	}
	return ""
}

// RequestLimit implements [optional.RequestLimiter].
func (d *Deferred) RequestLimit() time.Duration {
	if store, ok := partOf[optional.RequestLimiter](d); ok {
		return store.RequestLimit()
	}
	return 0
}

// Failovers implements [optional.FailoverCounter].
func (d *Deferred) Failovers() int {
	if store, ok := partOf[optional.FailoverCounter](d); ok {
		return store.Failovers()
	}
	return 0
}

// Polls implements [optional.Poller].
func (d *Deferred) Polls(ctx context.Context) bool {
	store, ok := partOf[optional.Poller](d)
	return ok && store.Polls(ctx)
}

// CommandTarget implements [optional.CommandTargeter].
func (d *Deferred) CommandTarget() (kind string, urls, flags []string) {
	if store, ok := partOf[optional.CommandTargeter](d); ok {
		return store.CommandTarget()
	}
	return "", nil, nil
}

// BreakCommand implements [optional.BreakCommander].
func (d *Deferred) BreakCommand(name string, token fence.Token) string {
	if store, ok := partOf[optional.BreakCommander](d); ok {
		return store.BreakCommand(name, token)
	}
	return ""
}
