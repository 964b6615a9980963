package lottery

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	randv2 "math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/lab/faults/tb"
	"github.com/holdfast-go/holdfast/internal/lab/faults/world"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// openRedis starts servers for one play.
func openRedis(t *tb.T, p *Play) ground {
	w := world.Anything(p.Service.Cluster, p.Service.Keeps, p.Service.Grace).Open(t)
	w.Names = names
	return &servers{tb: t, world: w}
}

// servers are real ones.
type servers struct {
	tb    testing.TB
	world *world.World
	one   sync.Mutex // a server has one trouble at a time
}

const maxTTL = 2 * time.Second

func (s *servers) open(i int, o Settings) (guard.Store, func(context.Context), error) {
	how := s.world.Direct()
	if i != judgeClient {
		how = s.world.Store(i % 2)
	}
	how.Client, how.MaxTTL = o.Client, maxTTL
	clients := how.Clients()
	s.tb.Cleanup(func() { go clients[0].Close() }) // if a hook panicked go-redis may have left a lock behind
	store, err := how.Open(clients, nil)
	return store, func(ctx context.Context) {
		if o.Client.Shared {
			use(ctx, clients[0])
		}
	}, err
}

// use sends a command of the work's own. The work goes on without an answer.
func use(ctx context.Context, rdb redis.UniversalClient) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { _ = recover() }() // a hook may panic
		rdb.Get(ctx, "mine")
	}()
	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(50 * time.Millisecond):
	}
}

func (s *servers) paused(since time.Time) time.Duration { return redistest.Paused(since) }

func (s *servers) stallNext(to int, d link.Direction) stalled {
	var links []*link.Link
	for server := range s.world.Servers {
		links = append(links, s.world.Link(to%2, server).Link)
	}
	return link.StallNext(d, links...)
}

func (s *servers) heal() {
	if err := s.world.Heal(); err != nil {
		s.tb.Error(err)
	}
}

func (s *servers) happen(ctx context.Context, r *randv2.Rand, f world.Fault, to int) (did string, err error) {
	switch f {
	case DeadWaiters:
		return s.die(ctx)
	case world.Latency, world.Bandwidth, world.Partition, world.Requests, world.Replies, world.HalfOpen, world.Reset, world.Refuse:
		did, _, err = s.world.Beside(to%2, r, f)
		return did, err
	}
	s.one.Lock()
	defer s.one.Unlock()
	if ctx.Err() != nil {
		return "not any more", nil
	}
	return s.world.Server(r, f)
}

// die leaves places in the queue of a name that nobody will take.
func (s *servers) die(ctx context.Context) (did string, err error) {
	how := s.world.Direct()
	clients := how.Clients()
	defer clients[0].Close()
	store, err := how.Open(clients, nil)
	if err != nil {
		return "", err
	}
	var all sync.WaitGroup
	for range 50 {
		all.Go(func() {
			for range 40 {
				var b [16]byte
				rand.Read(b[:])
				_, _ = store.Acquire(ctx, guard.Request{Name: names[0], Owner: base64.RawURLEncoding.EncodeToString(b[:]), TTL: time.Second, Queue: true})
			}
		})
	}
	all.Wait()
	return fmt.Sprintf("for %s", names[0]), nil
}
