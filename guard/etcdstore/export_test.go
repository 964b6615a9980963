package etcdstore

import "context"

// Sweep checks that many keys at once. No other sweep of s may be running.
func (s *Store) Sweep(ctx context.Context, keys int) error { return s.sweep(ctx, keys) }
