package etcdstore

import (
	"context"
	"time"

	"github.com/holdfast-go/holdfast/guard"
)

// completeAge gives an age to a cool-down of release a32893e, which lacks the time of the grant and can last for
// 329 days. It sends nothing for those of later releases.
func (s *Store) completeAge(ctx context.Context, snap snapshot, held *guard.State) error {
	if !held.Rests || held.Age > 0 || held.Value != "" {
		return nil
	}
	length, err := s.leaseLength(ctx, snap.hold.leaseID)
	if err != nil {
		return s.explain(ctx, &s.locks.read, err)
	}
	// The etcd lease was granted for the length of the cool-down, rounded up. That gives a lower
	// bound of the age, by which a job with a shorter period can end the cool-down.
	held.Age = max(1, length-time.Second-held.RetryIn)
	return nil
}
