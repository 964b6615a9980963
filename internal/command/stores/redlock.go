package stores

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/command/cli"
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
	for i, a := range addresses {
		if err := q.claim(cmp.Or(strings.Join(a.Hosts, ""), a.Path)+" "+a.Query.Get("master_name"), i+1); err != nil {
			return nil, err
		}
		r, err := newRedis(a, q.identify(i+1), redisstore.Prefix(c.Prefix), redisstore.RestartGrace())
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
	servers sync.Map     // from an address or a run_id to the number of its URL
	calls   atomic.Int64 // in flight
	warned  sync.Once
}

func (q *quorum) claim(server string, number int) error {
	if first, _ := q.servers.LoadOrStore(server, number); first != number {
		return fmt.Errorf("URLs %d and %d are the same Redis, but a Redlock needs independent servers", first, number)
	}
	return nil
}

// identify denies a second vote to a server that is given under two names.
func (q *quorum) identify(number int) connectHook {
	return func(ctx context.Context, conn *redis.Conn) error {
		info := conn.InfoMap(ctx, "server")
		id := info.Item("Server", "run_id")
		if id == "" {
			return info.Err()
		}
		err := q.claim(id, number)
		if err != nil {
			q.warned.Do(func() { cli.Warn("%v; it has only one vote", err) })
		}
		return err
	}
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
