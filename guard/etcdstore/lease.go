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

// lease is one of etcd's. It serves one owner after the other, so that a lock costs two writes and
// not four.
type lease struct {
	id      clientv3.LeaseID
	seconds int64

	// Of the last renewal that was answered. Store.mu protects these.
	renewed time.Time // when it was sent
	term    uint64
}

// lease returns one that has no key and was renewed a moment ago.
func (s *Store) lease(ctx context.Context, seconds int64) (*lease, error) {
	s.mu.Lock()
	var l *lease
	if idle := s.idle[seconds]; len(idle) > 0 {
		l, s.idle[seconds] = idle[len(idle)-1], idle[:len(idle)-1]
	}
	s.mu.Unlock()
	if l != nil {
		var err error
		if s.aged(l, time.Duration(seconds)*time.Second) {
			err = s.renew(ctx, l)
		}
		if !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return l, err
		}
		s.mu.Lock()
		delete(s.idle, seconds) // the others have been idle for longer
		s.mu.Unlock()
	}
	return s.newLease(ctx, seconds)
}

func (s *Store) newLease(ctx context.Context, seconds int64) (*lease, error) {
	sent := time.Now()
	granted, err := s.grantLease(ctx, seconds)
	if err != nil {
		return nil, s.explain(ctx, &s.locks.write, err)
	}
	return &lease{granted.ID, seconds, sent, granted.GetRaftTerm()}, nil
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

// aged reports whether a quarter of ttl has passed since l was renewed.
func (s *Store) aged(l *lease, ttl time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	age := time.Now().Round(0).Sub(l.renewed.Round(0)) // by the wall clock: Go's stands still while the machine sleeps
	return age < 0 || age >= ttl/4
}

// confirms reports whether etcd has had no new leader between the last renewal of l and now. A leader that
// was frozen may renew a lease before it hears that there is another one, which knows nothing of that.
func (s *Store) confirms(now view, l *lease) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return l.term == now.term
}

func (s *Store) renew(ctx context.Context, l *lease) error {
	var sent time.Time
	res, err := repeat(ctx, s, func(ctx context.Context) (*etcdserverpb.LeaseKeepAliveResponse, error) {
		return leader.Seek(ctx, shiftingTurns(s.client, func(ctx context.Context) (*etcdserverpb.LeaseKeepAliveResponse, error) {
			sent = time.Now()
			return s.keepAlive(ctx, l.id)
		}))
	})
	if err != nil {
		return s.explain(ctx, &s.locks.write, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l.renewed, l.term = sent, res.GetHeader().GetRaftTerm()
	return nil
}

// spare keeps l for the next owner.
func (s *Store) spare(l *lease) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle[l.seconds] = append(s.idle[l.seconds], l)
}

// revoke ends l and deletes its key.
func (s *Store) revoke(ctx context.Context, l *lease) error {
	err := storekit.Call(panicked, func() error {
		res, err := leader.Prefer(ctx, func(ctx context.Context) (*clientv3.LeaseRevokeResponse, error) {
			return s.client.Revoke(ctx, l.id)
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
