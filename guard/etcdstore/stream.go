package etcdstore

import (
	"context"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/leader"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// stream carries one renewal after the other. The client could renew a lease by itself, but it opens a
// stream for that each time, for which etcd checks the password anew: that takes 50 ms of a processor.
type stream struct {
	etcdserverpb.Lease_LeaseKeepAliveClient
	end context.CancelFunc
}

// streams are those that carry nothing just now.
type streams struct {
	idle    chan *stream
	opening chan struct{} // full while one is opened: meanwhile another may become idle
}

func newStreams() streams {
	return streams{idle: make(chan *stream, 100), opening: make(chan struct{}, 1)}
}

// keepAlive renews a lease.
func (s *Store) keepAlive(ctx context.Context, id clientv3.LeaseID) (*etcdserverpb.LeaseKeepAliveResponse, error) {
	if s.client.ActiveConnection() == nil { // The client of an embedded etcd has no connection.
		res, err := s.client.KeepAliveOnce(ctx, id)
		if err != nil {
			return nil, err
		}
		return &etcdserverpb.LeaseKeepAliveResponse{Header: res.ResponseHeader, TTL: res.TTL}, nil
	}
	for {
		on, used, err := s.stream(ctx)
		if err != nil {
			return nil, clientv3.ContextError(ctx, err)
		}
		stop := context.AfterFunc(ctx, on.end)
		_ = on.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: int64(id)}) // Recv has the reason if it fails
		res, err := on.Recv()
		if !stop() || err != nil || !s.streams.keep(on) {
			on.end()
		}
		switch {
		case err == nil && res.GetTTL() <= 0:
			return nil, rpctypes.ErrLeaseNotFound
		case err == nil:
			return res, nil
		case !used || ctx.Err() != nil:
			return nil, clientv3.ContextError(ctx, err)
		}
	}
}

// keep reports whether there was room for it.
func (all streams) keep(one *stream) bool {
	select {
	case all.idle <- one:
		return true
	default:
		return false
	}
}

// stream returns one that is idle or new. The node of one that was used may be gone.
func (s *Store) stream(ctx context.Context) (one *stream, used bool, err error) {
	select {
	case one = <-s.streams.idle:
		return one, true, nil
	default:
	}
	select {
	case one = <-s.streams.idle:
		return one, true, nil
	case <-ctx.Done():
		return nil, false, ctx.Err()
	case s.streams.opening <- struct{}{}:
	}
	defer func() { <-s.streams.opening }()
	life, end := context.WithCancel(untraced.Background)
	defer context.AfterFunc(ctx, end)()
	if leader.Required(ctx) { // Its member also ends the stream after three election timeouts without a leader.
		life = clientv3.WithRequireLeader(life)
	}
	opened, err := etcdserverpb.NewLeaseClient(s.client.ActiveConnection()).LeaseKeepAlive(life)
	if err != nil {
		end()
		return nil, false, err
	}
	return &stream{opened, end}, false, nil
}
