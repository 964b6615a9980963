package etcdstore

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/leader"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// etcdLease is the lease of an owner's key. It serves one owner after the other, so that a lock costs two writes and
// not four.
type etcdLease struct {
	id      clientv3.LeaseID
	seconds int64

	// These describe the last renewal that was answered, or the creation of the lease. Store.mu protects them.
	renewed       time.Time // The request was sent then.
	renewedByWall time.Time // It is the same time without the monotonic clock, which stands still while the machine sleeps.
	term          uint64    // The answer had this Raft term.
}

// lastRenewal returns el.renewed, less the time for which the machine has slept since. Store.mu is held.
func (el *etcdLease) lastRenewal() time.Time {
	now := time.Now()
	return now.Add(-max(now.Sub(el.renewed), now.Sub(el.renewedByWall)))
}

// takeLease returns an idle or a new etcd lease. It has no key, and at least three quarters of its time are left.
func (s *Store) takeLease(ctx context.Context, seconds int64) (*etcdLease, error) {
	s.mu.Lock()
	var el *etcdLease
	if idle := s.idleLeases[seconds]; len(idle) > 0 {
		el, s.idleLeases[seconds] = idle[len(idle)-1], idle[:len(idle)-1]
	}
	s.mu.Unlock()
	if el != nil {
		var err error
		if s.needsRenewal(el, time.Duration(seconds)*time.Second) {
			err = s.renewLease(ctx, el)
		}
		if !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return el, err
		}
		s.mu.Lock()
		delete(s.idleLeases, seconds) // The others have been idle for longer.
		s.mu.Unlock()
	}
	return s.newLease(ctx, seconds)
}

func (s *Store) newLease(ctx context.Context, seconds int64) (*etcdLease, error) {
	sent := time.Now()
	granted, err := s.grantLease(ctx, seconds)
	if err != nil {
		return nil, s.explain(ctx, &s.locks.write, err)
	}
	return &etcdLease{id: granted.ID, seconds: seconds, renewed: sent, renewedByWall: sent.Round(0), term: granted.GetRaftTerm()}, nil
}

func (s *Store) grantLease(ctx context.Context, seconds int64) (_ *clientv3.LeaseGrantResponse, err error) {
	defer storekit.Recover(panicked, &err)
	return leader.Prefer(ctx, func(ctx context.Context) (*clientv3.LeaseGrantResponse, error) {
		return s.client.Grant(ctx, seconds)
	})
}

// leaseLength returns the time for which a lease was granted, or 0 if it is gone.
func (s *Store) leaseLength(ctx context.Context, id clientv3.LeaseID) (_ time.Duration, err error) {
	defer storekit.Recover(panicked, &err)
	l, err := leader.Prefer(ctx, func(ctx context.Context) (*clientv3.LeaseTimeToLiveResponse, error) {
		return s.client.TimeToLive(ctx, id)
	})
	if err != nil {
		return 0, err
	}
	return time.Duration(l.GrantedTTL) * time.Second, nil
}

// inSeconds rounds up: etcd counts whole seconds.
func inSeconds(d time.Duration) int64 { return int64((d + time.Second - 1) / time.Second) }

// needsRenewal reports whether a quarter of ttl has passed since el was renewed.
func (s *Store) needsRenewal(el *etcdLease, ttl time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	age := time.Since(el.renewedByWall)
	return age < 0 || age >= ttl/4
}

// confirmsRenewal reports whether etcd has had no new leader between the last renewal of el and snap. A leader that
// was frozen may answer a renewal before it hears of its successor, and the successor never learns of that renewal.
func (s *Store) confirmsRenewal(snap snapshot, el *etcdLease) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return el.term == snap.term
}

func (s *Store) renewLease(ctx context.Context, el *etcdLease) error {
	var sent time.Time
	res, err := repeat(ctx, s, func(ctx context.Context) (*etcdserverpb.LeaseKeepAliveResponse, error) {
		return leader.Seek(ctx, shiftingTurns(s.client, func(ctx context.Context) (*etcdserverpb.LeaseKeepAliveResponse, error) {
			sent = time.Now()
			return s.keepAlive(ctx, el.id)
		}))
	})
	if err != nil {
		return s.explain(ctx, &s.locks.write, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	el.renewed, el.renewedByWall, el.term = sent, sent.Round(0), res.GetHeader().GetRaftTerm()
	return nil
}

// keepForReuse keeps el for the next owner.
func (s *Store) keepForReuse(el *etcdLease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idleLeases[el.seconds] = append(s.idleLeases[el.seconds], el)
}

// revokeLease ends el and deletes its key.
func (s *Store) revokeLease(ctx context.Context, el *etcdLease) error {
	err := storekit.Call(panicked, func() error {
		res, err := leader.Prefer(ctx, func(ctx context.Context) (*clientv3.LeaseRevokeResponse, error) {
			return s.client.Revoke(ctx, el.id)
		})
		if err == nil {
			s.revision.raise(res.Header.GetRevision())
		}
		return err
	})
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return nil
	}
	return s.explain(ctx, &s.locks.write, err)
}
