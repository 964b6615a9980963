package lane

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// This file keeps a silent node from holding up the reloads of a [slotMap]. A client of go-redis has one reload
// at a time, and all others wait for it. That one asks the nodes in turn for CLUSTER SHARDS, and waits up to 25 s for each.
//
// Source: ClusterClient.loadState in https://github.com/redis/go-redis/blob/v9.24.1/osscluster.go

// reloadPatience is how much longer than the last answer a reload waits for a node.
const reloadPatience = time.Second

// errSkipped is a net.Error. After any other error, go-redis would ask the same node for CLUSTER SLOTS.
var errSkipped = fmt.Errorf("redisstore: the node is silent, and locks are waiting for the map of slots: %w", os.ErrDeadlineExceeded)

// reloadHook is on the nodes of one Cluster client. It fails a CLUSTER SHARDS that is overdue, but only while a store
// is waiting for a reload. That applies to any node, since a host or a zone often takes several with it.
type reloadHook struct {
	waiting atomic.Int32 // This many reloads of the stores are under way.

	mu       sync.Mutex
	lastSent time.Time     // Of the questions that were answered, even too late, the newest was sent at this time.
	lastTook time.Duration // Its answer took this long.
}

var hookedNodes perClient[redis.Client, *reloadHook]

// install has to precede the trouble, because go-redis may begin a reload by itself.
func (h *reloadHook) install(cluster *redis.ClusterClient) {
	cluster.OnNewNode(h.addTo)
	h.addToKnownNodes(cluster)
}

// addToKnownNodes reports whether the client has a map of slots. That map lacks the nodes that are down.
func (h *reloadHook) addToKnownNodes(cluster *redis.ClusterClient) (hasMap bool) {
	ended, end := context.WithCancel(untraced.Background)
	end() // So ForEachShard sends nothing, and uses the map that it has.
	return cluster.ForEachShard(ended, func(_ context.Context, node *redis.Client) error { h.addTo(node); return nil }) == nil
}

func (h *reloadHook) addTo(node *redis.Client) {
	if _, isNew := hookedNodes.loadOrStore(node, h); isNew {
		node.AddHook(h) // This is safe while the client is in use.
	}
}

// hurry limits the questions until done is called. It leaves the first load alone, which has no map to fall back on.
func (h *reloadHook) hurry(cluster *redis.ClusterClient) (done func()) {
	if !h.addToKnownNodes(cluster) {
		return func() {}
	}
	h.waiting.Add(1)
	return func() { h.waiting.Add(-1) }
}

func (*reloadHook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (*reloadHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (h *reloadHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if shards, is := cmd.(*redis.ClusterShardsCmd); is {
			return h.ask(ctx, shards, next)
		}
		return next(ctx, cmd)
	}
}

// ask sends a copy of cmd on another goroutine, since go-redis leaves no read when a context ends.
func (h *reloadHook) ask(ctx context.Context, cmd *redis.ClusterShardsCmd, next redis.ProcessHook) error {
	question := cmd.Clone().(*redis.ClusterShardsCmd)
	sent, done := time.Now(), make(chan error, 1)
	go func() {
		err := storekit.Call(Panicked, func() error { return next(ctx, question) })
		if err == nil || IsServerError(err) {
			h.noteAnswer(sent)
		}
		done <- err
	}()
	for h.waiting.Load() == 0 || !h.isOverdue(sent) {
		select {
		case err := <-done:
			cmd.SetVal(question.Val())
			return err
		case <-time.After(consultMapEvery):
		}
	}
	return errSkipped
}

// noteAnswer counts late answers too, or a slow Cluster would never reload. But it ignores that of a node which wakes up
// after others have answered.
func (h *reloadHook) noteAnswer(sent time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if sent.After(h.lastSent) {
		h.lastSent, h.lastTook = sent, time.Since(sent)
	}
}

func (h *reloadHook) isOverdue(sent time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(sent) >= h.lastTook+reloadPatience
}
