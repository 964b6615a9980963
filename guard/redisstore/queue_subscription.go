package redisstore

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
	"github.com/holdfast-go/holdfast/internal/timers"
)

var (
	subscriptionIdle = 10 * time.Second // replaced in tests
	deniedFor        = 10 * time.Second // how long a refused subscription is not tried again
	pingEvery        = 5 * time.Second
	idleCheck        = 200 * time.Millisecond
)

// subscription is a channel on which waiters of this process are called. On a Cluster
// there is one for each node that has names with waiters: a message from another node
// comes over the bus between them, which holds small messages back for 40 ms at times.
type subscription struct {
	wakes *wakes
	node  string // "" if there is only one
	name  string

	// wakes.mu
	ps     *redis.PubSub // It is nil at first. Only run's goroutine sets it, and may read it without the mutex.
	heard  bool          // it was confirmed, and has not broken since
	users  int
	idle   time.Time   // when the last one left
	timer  *time.Timer // looks whether that is long enough
	denied time.Time
	closed bool
}

// subscribe returns the subscription for a name, nil if the server allows none. Nobody
// waits until it is confirmed: then all its waiters ask again, since they may have been
// called before.
func (ws *wakes) subscribe(name string) *subscription {
	node := ws.engine.lanes.Node(name) // The name is the hash tag of its keys.
	ws.mu.Lock()
	defer ws.mu.Unlock()
	s := ws.subs[node]
	switch {
	case s != nil && s.denied.IsZero():
		return s
	case s != nil && time.Since(s.denied) < deniedFor:
		return nil
	}
	s = &subscription{wakes: ws, node: node, name: ws.channel(ws.engine.lanes.Tag(node)), idle: time.Now()}
	s.timer = timers.AfterFunc(idleCheck, s.closeIdle)
	ws.subs[node] = s
	go func() {
		if storekit.Call(lane.Panicked, func() error { s.run(); return nil }) != nil { // The waiters poll for a while.
			s.deny()
		}
	}()
	return s
}

// channel returns the name of this process's channel. On a Cluster, the hash tag selects its node.
func (ws *wakes) channel(tag string) string { return ws.engine.prefix + "lock:wake:" + ws.id + tag }

// closeIdle closes the subscription if nobody has waited for long enough, or if the
// client has no connections: then it was closed, too. It looks a few times a second.
func (s *subscription) closeIdle() {
	s.wakes.mu.Lock()
	defer s.wakes.mu.Unlock()
	idle := s.users == 0 && (time.Since(s.idle) >= subscriptionIdle || s.wakes.engine.poolStats().TotalConns == 0)
	if idle {
		s.closeLocked()
	} else if !s.closed {
		timers.Rearm(s.timer, idleCheck, s.closeIdle)
	}
}

func (s *subscription) closeLocked() {
	if s.closed {
		return
	}
	s.closed = true
	s.timer.Stop()
	s.wakes.fireAllLocked(s) // nobody will call them any more
	if s.wakes.subs[s.node] == s && s.denied.IsZero() {
		delete(s.wakes.subs, s.node)
	}
	if s.ps != nil {
		go func() { _ = storekit.Call(lane.Panicked, s.ps.Close) }() // ends run; it waits for a connection being set up, which nobody else must
	}
}

// subscribing is the context of the calls that can open a connection.
var subscribing = lane.ForSubscription(background)

// run receives until the subscription is closed or refused.
func (s *subscription) run() {
	pinged := false
	pause := 10 * time.Millisecond
	err := s.open()
	for {
		var msg any
		if err == nil {
			msg, err = s.ps.ReceiveTimeout(subscribing, s.wakes.pingAfter)
		}
		if err != nil {
			if s.over(err) {
				return
			}
			if lane.IsTimeout(err) && !pinged {
				pinged = true
				err = s.ps.Ping(subscribing)
				continue
			}
			s.wakes.lose(s)
			time.Sleep(pause)
			pinged, err = false, s.reconnect(err)
			pause = min(2*pause, time.Second)
			continue
		}
		pinged, pause = false, 10*time.Millisecond
		switch m := msg.(type) {
		case *redis.Subscription:
			if m.Kind == "subscribe" {
				s.wakes.confirm(s) // what was published before is gone
			}
		case *redis.Message:
			s.wakes.called(m.Payload)
		}
	}
}

// reconnect replaces a connection that has timed out or got an error reply, which go-redis would keep. After other
// errors go-redis connects and subscribes again by itself, but a Cluster may have another node for the channel by then.
func (s *subscription) reconnect(cause error) error {
	keepsConnection := lane.IsTimeout(cause) || lane.IsServerError(cause)
	_, onCluster := s.wakes.engine.rdb.(*redis.ClusterClient)
	if !keepsConnection && !onCluster {
		return nil
	}
	_ = s.ps.Close() // It may be closed already.
	return s.open()
}

// open subscribes through a new PubSub, unless s is closed. Making one can wait for a lock of the client, so that must
// happen neither on a caller's goroutine nor under the mutex.
func (s *subscription) open() error {
	ps := s.wakes.engine.lanes.Subscription(s.name)
	s.wakes.mu.Lock()
	closed := s.closed
	if !closed {
		s.ps = ps
	}
	s.wakes.mu.Unlock()
	if closed {
		_ = ps.Close() // It has no connection yet.
		return redis.ErrClosed
	}
	return ps.Subscribe(subscribing, s.name)
}

// denied reports whether a server has refused its latest subscription.
func (ws *wakes) denied() bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, s := range ws.subs {
		if !s.denied.IsZero() {
			return true
		}
	}
	return false
}

// Polls reports whether the server refuses subscriptions, so that waiters poll; see [guard.Store]. It tries one on a
// connection of its own, and returns false if that gets no answer.
func (s *Store) Polls(ctx context.Context) bool {
	channel := s.wakes.channel(s.lanes.Tag(s.lanes.Node("holdfast")))
	_, err := await(ctx, func(ctx context.Context) (any, error) {
		ctx = lane.ForSubscription(ctx)
		ps := s.lanes.Subscription(channel)
		defer ps.Close()
		if err := ps.Subscribe(ctx, channel); err != nil {
			return nil, err
		}
		return ps.ReceiveTimeout(ctx, storekit.CallLimit)
	})
	return isDenial(err)
}

// over reports whether err ends the subscription: it was closed, or the server
// does not allow it.
func (s *subscription) over(err error) bool {
	s.wakes.mu.Lock()
	defer s.wakes.mu.Unlock()
	if s.closed {
		return true
	}
	if errors.Is(err, redis.ErrClosed) { // so is the client
		s.closeLocked()
		return true
	}
	if !isDenial(err) {
		return false
	}
	s.denied = time.Now()
	s.closeLocked()
	return true
}

// isDenial reports whether the server refuses pub/sub, rather than all commands for a while.
func isDenial(err error) bool {
	if !lane.IsServerError(err) {
		return false
	}
	return !strings.Contains(err.Error(), "LOADING") && !redis.HasErrorPrefix(err, "BUSY ")
}

// deny makes waiters do without messages for some time.
func (s *subscription) deny() {
	s.wakes.mu.Lock()
	defer s.wakes.mu.Unlock()
	s.denied = time.Now()
	s.closeLocked()
}
