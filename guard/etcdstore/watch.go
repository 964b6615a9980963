package etcdstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/leader"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/untraced"
)

// A stream gets new watches for at least minStreamAge, which limits password checks while watches fail,
// and for at most maxStreamAge, so that an unused Store keeps nothing open.
const (
	minStreamAge = time.Second
	maxStreamAge = time.Minute
)

var errWatchClosed = errors.New("the watch was closed")

// watches chooses the gRPC stream for each watch. The client has one stream for each set of metadata,
// logs in when it opens one, and closes it with its last watch. A stream keeps the token of that
// login, and etcd refuses new watches on it once the token has expired.
//
// Source: https://github.com/etcd-io/etcd/issues/12385
type watches struct {
	mu     sync.Mutex
	id     string
	opened time.Time
}

// await returns nil after the first response to a watch for which isChange is true, or if its revision has been compacted.
func (w *watches) await(ctx context.Context, c *clientv3.Client, key string, isChange func([]*clientv3.Event) bool, opts ...clientv3.OpOption) (err error) {
	defer storekit.Recover(panicked, &err)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var id string
	for range 2 {
		id = w.stream(c, id)
		_, err = leader.PassLearners(onStream(ctx, id), shiftingTurns(c, func(ctx context.Context) (struct{}, error) {
			return struct{}{}, awaitChange(c.Watch(ctx, key, opts...), isChange)
		}))
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return err
}

func awaitChange(responses clientv3.WatchChan, isChange func([]*clientv3.Event) bool) error {
	res, open := <-responses
	for open && res.Err() == nil && !isChange(res.Events) {
		res, open = <-responses
	}
	if open && (res.Err() == nil || res.CompactRevision != 0) {
		return nil
	}
	return cmp.Or(res.Err(), errWatchClosed)
}

func anyResponse([]*clientv3.Event) bool { return true }

// stream returns the id of the stream to use. It avoids the one that has failed, if any.
func (w *watches) stream(c *clientv3.Client, failed string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if age := time.Since(w.opened); age >= maxStreamAge || w.id == failed && age >= minStreamAge {
		w.id, w.opened = rand.Text(), time.Now()
		if c.Username != "" {
			go keepOpen(c, w.id)
		}
	}
	return w.id
}

// keepOpen saves the logins between waits by watching a key that is never written.
func keepOpen(c *clientv3.Client, id string) {
	defer storekit.Recover(panicked, new(error))
	ctx, cancel := context.WithTimeout(untraced.Background, maxStreamAge)
	defer cancel()
	<-c.Watch(onStream(ctx, id), root)
}

func onStream(ctx context.Context, id string) context.Context {
	return clientv3.WithRequireLeader(metadata.NewOutgoingContext(ctx, metadata.Pairs("holdfast-stream", id)))
}
