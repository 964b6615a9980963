package etcdstore_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/etcdstore"
	"github.com/holdfast-go/holdfast/guard/etcdstore/internal/etcdtest"
)

// beforeRequest is the context key of a function that is called with the gRPC method of each request.
type beforeRequest struct{}

func callBeforeRequest(ctx context.Context, method string) error {
	if before, ok := ctx.Value(beforeRequest{}).(func(string)); ok {
		before(method)
	}
	return nil
}

// pause starts call, and returns when that is about to send the last of the methods, after the others. The call ends in finish.
func pause(t *testing.T, call func(context.Context), methods ...string) (finish func()) {
	t.Helper()
	reached, resumed := make(chan struct{}), make(chan struct{})
	ctx := context.WithValue(t.Context(), beforeRequest{}, func(method string) {
		if len(methods) == 0 || method != methods[0] {
			return
		}
		methods = methods[1:]
		if len(methods) == 0 {
			close(reached)
			<-resumed
		}
	})
	var running sync.WaitGroup
	running.Go(func() { call(ctx) })
	notified(t, reached)
	return func() {
		close(resumed)
		running.Wait()
	}
}

func pauseAbandonment(t *testing.T, s guard.Store, r guard.Request) (finish func()) {
	t.Helper()
	return pause(t, func(ctx context.Context) { assert.NoError(t, s.Release(ctx, guard.Lease{Request: r})) }, "LeaseRevoke")
}

// One call kept the owner's etcd lease for reuse while the other revoked it, which deleted the key of the next owner.
func TestOverlappingCallsOfAnOwnerLeaveTheNextOwnerAlone(t *testing.T) {
	t.Parallel()
	nodes := etcdtest.Start(t, 1)
	other := newStore(t, nodes)
	for name, overlap := range map[string]func(*testing.T, *etcdstore.Store, guard.Request) (finishLateCall func()){
		"two releases": func(t *testing.T, s *etcdstore.Store, r guard.Request) func() {
			l := acquire(t, s, r)
			finish := pause(t, func(ctx context.Context) { assert.ErrorIs(t, s.Release(ctx, l), guard.ErrLost) }, "Txn")
			require.NoError(t, s.Release(t.Context(), l))
			return finish
		},
		"an abandonment and a refusal that leaves the queue": func(t *testing.T, s *etcdstore.Store, r guard.Request) func() {
			acquire(t, other, request(r.Name))
			enqueue(t, s, r)
			finish := pauseAbandonment(t, s, r)
			_, err := s.Acquire(t.Context(), r)
			require.ErrorIs(t, err, guard.ErrHeld)
			return finish
		},
		"an abandonment and a write that finds the name taken": func(t *testing.T, s *etcdstore.Store, r guard.Request) func() {
			finishAcquire := pause(t, func(ctx context.Context) {
				_, err := s.Acquire(ctx, r)
				assert.ErrorIs(t, err, guard.ErrLost)
			}, "LeaseGrant", "Txn")
			acquire(t, other, request(r.Name))
			finish := pauseAbandonment(t, s, r)
			finishAcquire()
			return finish
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := etcdstore.New(quietClient(t, nodes, "", intercept(callBeforeRequest)...))
			first, next := request(t.Name()), request(t.Name()+"-next")
			first.TTL, next.TTL = 2*time.Second, 2*time.Second // The etcd lease of a waiter fits this TTL too.
			finishLateCall := overlap(t, s, first)
			l := acquire(t, s, next)
			finishLateCall()
			_, err := s.Renew(t.Context(), l)
			assert.NoError(t, err)
		})
	}
}
