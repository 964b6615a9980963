package kubestore_test

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/kubestore"
)

func (c cluster) wait(s guard.Store, name string) <-chan struct{} {
	r := request(name, time.Hour)
	r.Queue = true
	_, err := s.Acquire(c.Context(), r)
	var held *guard.HeldError
	require.ErrorAs(c, err, &held)
	return held.Wake
}

func receive[T any](t *testing.T, from <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(patience):
		t.Fatal("nothing was received")
	}
	return v
}

// watcher returns a store, a channel that is closed once it watches, and the number of its other reads.
func (c cluster) watcher() (*kubestore.Store, <-chan struct{}, *atomic.Int32) {
	watching, reads := make(chan struct{}), new(atomic.Int32)
	began := sync.OnceFunc(func() { close(watching) })
	return c.storeBehind(func(r *http.Request) (*http.Response, error) {
		if r.URL.Query().Has("watch") {
			defer began()
		} else if r.Method == http.MethodGet {
			reads.Add(1)
		}
		return c.forward(r)
	}), watching, reads
}

func TestWaiterLearnsOfAReleaseWithoutPolling(t *testing.T) {
	c := parallel(t)
	l := c.acquire(c.store(), "a", time.Hour)
	s, watching, reads := c.watcher()
	wake := c.wait(s, "a")
	receive(t, watching)
	require.NoError(t, c.store().Release(t.Context(), l))
	receive(t, wake)
	assert.EqualValues(t, 1, reads.Load())
}

// It is not parallel, since all tests share the server.
func TestLeaderAndStandbyOutlastARestartOfTheAPIServer(t *testing.T) {
	c := newCluster(t)
	leader := c.store()
	l := c.acquire(leader, "a", time.Hour)
	c.save(leader, l, "1")
	standby, watching, _ := c.watcher()
	var released atomic.Bool
	name, led := c.guard(standby).Name("a"), make(chan error, 1)
	go func() {
		led <- guard.Lead(t.Context(), name, func(ctx context.Context) error {
			assert.True(t, released.Load(), "there are two leaders")
			assert.Greater(t, fence.From(ctx), l.Token)
			return nil
		})
	}()
	receive(t, watching)

	c.Kill()
	_, err := leader.Renew(t.Context(), l)
	assert.ErrorIs(t, err, guard.ErrUnavailable)
	require.NoError(t, c.Restart())

	_, err = leader.Renew(t.Context(), l)
	require.NoError(t, err)
	assert.Equal(t, l.Token, c.refused(c.store(), "a").Token)
	assert.Equal(t, "1", c.load(c.store(), l).Value)
	released.Store(true)
	require.NoError(t, leader.Release(t.Context(), l))
	assert.NoError(t, receive(t, led))
}
