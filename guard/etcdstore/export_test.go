package etcdstore

import (
	"context"
	"time"
)

// Sweep checks that many keys at once. No other sweep of s may be running.
func (s *Store) Sweep(ctx context.Context, keys int) error { return s.sweep(ctx, keys) }

// Suspend acts on the idle etcd leases as if the machine had slept for d, which the monotonic clock does not count.
func (s *Store) Suspend(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, idle := range s.idleLeases {
		for _, el := range idle {
			el.renewedByWall = el.renewedByWall.Add(-d)
		}
	}
}
