// Package timing has the tests of redlock.New over real servers. Leases of a second
// and five servers for each test leave no room for other work: run it alone and
// without the race detector. Only TestContract and TestVerbs, which set their own
// TTLs and wait long for a node, also run beside other work.
package timing_test

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"flag"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/guard/redlock"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/tier"
)

const (
	ttl   = time.Second
	grace = 4 // seconds that a node must be up with MaxTTL(ttl)
)

// TestMain runs a few tests at a time: they mostly wait.
func TestMain(m *testing.M) {
	flag.Parse()
	if p := flag.Lookup("test.parallel"); p.Value.String() == p.DefValue {
		_ = flag.Set("test.parallel", "4") // it is a number
	}
	os.Exit(tier.RunTiming(m))
}

// nodes are servers that know nothing of each other.
type nodes []node

type node struct {
	*redistest.Server
	rdb *redis.Client
}

func start(t *testing.T, n int, args ...string) (ns nodes) {
	t.Helper()
	for _, s := range redistest.Nodes(t, n, args...) {
		ns = append(ns, node{s, s.Client(t)})
	}
	return ns
}

// inService waits until the servers are up for longer than the grace.
func (ns nodes) inService(t *testing.T) {
	t.Helper()
	for _, n := range ns {
		eventually(t, "grace", func() bool {
			_, after, _ := strings.Cut(n.rdb.Info(t.Context(), "server").Val(), "uptime_in_seconds:")
			up, err := strconv.Atoi(strings.TrimSpace(strings.SplitN(after, "\n", 2)[0]))
			return err == nil && up >= grace
		})
	}
}

// holder is the start of the value of a lease on node i, "" if there is none.
func (ns nodes) holder(t *testing.T, i int, name string) string {
	t.Helper()
	v := ns[i].rdb.Get(context.Background(), leaseKey(name)).Val()
	return v[min(1, len(v)):min(23, len(v))]
}

func leaseKey(name string) string { return "lock:{" + name + "}" }

// process looks to the nodes like a program of its own, on links of its own.
type process struct {
	guard.Store
	links []*redistest.Proxy
	g     *guard.Guard
}

// process returns a new one. The layer, if not nil, is put around each node.
func (ns nodes) process(t *testing.T, layer guard.Layer, opts ...redlock.Option) *process {
	t.Helper()
	p := &process{}
	var stores []guard.Store
	for _, s := range ns {
		link := redistest.NewProxy(t, s.Addr())
		store, err := redisstore.New(link.Client(t), redisstore.MaxTTL(ttl))
		require.NoError(t, err)
		stores, p.links = append(stores, guard.Stack(store, layer)), append(p.links, link)
	}
	var err error
	p.Store, err = redlock.New(stores, opts...)
	require.NoError(t, err)
	p.g, err = guard.New(p.Store, guard.TTL(ttl))
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		assert.NoError(t, p.g.Close(ctx), "nothing is left of the guard")
	})
	return p
}

// Unwrap lets guard.As find the optional interfaces of the redlock.
func (p *process) Unwrap() guard.Store { return p.Store }

// cut makes node i unreachable for the process; mend makes it reachable again.
func (p *process) cut(i int)  { p.links[i].Refuse(); p.links[i].Reset() }
func (p *process) mend(i int) { p.links[i].Pass() }

// noGrace is a layer without restart grace.
func noGrace(next guard.Store) guard.Store { return graceless{next} }

type graceless struct{ guard.Store }

func (l graceless) Acquire(ctx context.Context, r guard.Request) (guard.Lease, error) {
	r.Grace = false
	return l.Store.Acquire(ctx, r)
}

func newOwner() string {
	var b [16]byte
	rand.Read(b[:])
	return base64.RawURLEncoding.EncodeToString(b[:])
}

func request(name string) guard.Request {
	return guard.Request{Name: name, Owner: newOwner(), TTL: ttl, Label: "test"}
}

// acquire asks until it is granted.
func acquire(t *testing.T, l guard.Store, r guard.Request) (lease guard.Lease) {
	t.Helper()
	var err error
	eventually(t, "granted", func() bool {
		lease, err = l.Acquire(t.Context(), r)
		return err == nil
	})
	return lease
}

// eventually waits for a condition that should come soon.
func eventually(t *testing.T, what string, cond func() bool) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); !cond(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(end) {
			require.FailNow(t, "in vain: "+what)
		}
	}
}

func nothing(context.Context) error { return nil }

func untilDone(ctx context.Context) error {
	<-ctx.Done()
	return context.Cause(ctx)
}
