package stores

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
)

func openRedlock(c Config, addresses []Address) (_ *Store, err error) {
	if len(addresses)%2 == 0 {
		return nil, fmt.Errorf("several URLs make a Redlock, which needs an odd number of servers, not %d", len(addresses))
	}
	q := &quorum{}
	s := &Store{Exclusive: true, Close: q.close}
	defer func() {
		if err != nil {
			q.close()
		}
	}()
	var nodes []guard.Store
	numbers := map[string]int{} // The Redlock itself finds a server that is given under two names.
	for i, a := range addresses {
		server := cmp.Or(strings.Join(a.Hosts, ""), a.Path) + " " + a.Query.Get("master_name")
		if first, given := numbers[server]; given {
			return nil, fmt.Errorf("URLs %d and %d are the same Redis, but a Redlock needs independent servers", first, i+1)
		}
		numbers[server] = i + 1
		r, err := newRedis(a, redisstore.Prefix(c.Prefix), redisstore.RestartGrace())
		if err != nil {
			return nil, fmt.Errorf("URL %d: %w", i+1, err)
		}
		q.clients, nodes = append(q.clients, r.client), append(nodes, countedNode{r.store, &q.calls})
		if r.maxTTL > 0 && (s.MaxTTL == 0 || r.maxTTL < s.MaxTTL) {
			s.MaxTTL = r.maxTTL
		}
		s.Redis = append(s.Redis, func(context.Context) redis.UniversalClient { return r.client })
	}
	s.Locks, err = redlock.New(nodes)
	return s, err
}

// quorum owns the connections of a Redlock.
type quorum struct {
	clients []redis.UniversalClient
	calls   atomic.Int64 // in flight
}

// close gives the slower servers up to 250 ms. A call returns once a majority has answered, and a
// server that missed the release would keep the lease for its TTL. The nodes must be idle twice in
// a row, since the answer to one request may start another.
func (q *quorum) close() {
	for round, idle := 0, 0; round < 50 && idle < 2; round++ {
		time.Sleep(5 * time.Millisecond)
		if idle++; q.calls.Load() > 0 {
			idle = 0
		}
	}
	for _, c := range q.clients {
		_ = c.Close()
	}
}

// countedNode counts the calls for leases while they are in flight.
type countedNode struct {
	*redisstore.Store
	calls *atomic.Int64
}

func (n countedNode) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	n.calls.Add(1)
	defer n.calls.Add(-1)
	return n.Store.Acquire(ctx, r)
}

func (n countedNode) Renew(ctx context.Context, l guard.Lease) (guard.Lease, error) {
	n.calls.Add(1)
	defer n.calls.Add(-1)
	return n.Store.Renew(ctx, l)
}

func (n countedNode) Release(ctx context.Context, l guard.Lease) error {
	n.calls.Add(1)
	defer n.calls.Add(-1)
	return n.Store.Release(ctx, l)
}
