package etcdstore

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/leader"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// completeLegacy asks etcd for what OncePer needs to know about a run of release a32893e, whose keys
// lack the time of the grant. It sends nothing for keys of later releases.
func (s *Store) completeLegacy(ctx context.Context, now view, held *guard.State, queued bool) (err error) {
	defer storekit.Recover(panicked, &err)
	switch {
	case held.Age > 0 || held.Value != "":
	case held.Rests:
		// The etcd lease was granted for the length of the cool-down, rounded up. That gives a lower
		// bound of the age, by which a job with a shorter period can end the cool-down.
		l, err := s.timeToLive(ctx, now.rest.leaseID)
		if err != nil {
			return s.explain(ctx, &s.locks.read, err)
		}
		held.Age = max(1, time.Duration(l.GrantedTTL-1)*time.Second-held.RetryIn)
	case len(now.line) > 0 && !queued:
		// The key has the longest TTL that was asked for, not what is left of it. The difference is
		// a lower bound of the age.
		l, err := s.timeToLive(ctx, now.line[0].leaseID)
		if err != nil {
			return s.explain(ctx, &s.locks.read, err)
		}
		held.RetryIn = min(held.RetryIn, time.Duration(max(l.TTL, 1))*time.Second)
		held.Age = max(1, now.line[0].TTL-held.RetryIn)
	}
	return nil
}

func (s *Store) timeToLive(ctx context.Context, id clientv3.LeaseID) (*clientv3.LeaseTimeToLiveResponse, error) {
	return leader.Prefer(ctx, func(ctx context.Context) (*clientv3.LeaseTimeToLiveResponse, error) {
		return s.client.TimeToLive(ctx, id)
	})
}
