package cas_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/cas"
)

// pooled is a backend whose reads need one of a few connections.
type pooled struct {
	posting
	connections chan struct{}
}

func (p pooled) Read(ctx context.Context, name string) (cas.Row, error) {
	select {
	case p.connections <- struct{}{}:
		defer func() { <-p.connections }()
		return p.posting.Read(ctx, name)
	case <-ctx.Done():
		return cas.Row{}, ctx.Err()
	}
}

func TestPollsLeaveConnectionsForOtherRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		holder := s.client(t, 0)
		store := open(t, pooled{posting{link{server: s, trip: 100 * time.Millisecond}}, make(chan struct{}, 16)})
		for i := range 200 {
			r := request(fmt.Sprint(i))
			acquire(t, holder, r)
			r.Owner, r.Queue = "waiter", true
			go func() { _, _ = store.Acquire(t.Context(), r) }()
		}
		time.Sleep(5 * time.Second)
		ran, err := guard.Try(t.Context(), lockOn(t, store), nothing)
		require.NoError(t, err)
		require.True(t, ran)
	})
}

// frozen is a backend whose reads get no answer.
type frozen struct {
	posting

	reads, waiting atomic.Int32
}

func (f *frozen) Read(ctx context.Context, _ string) (cas.Row, error) {
	f.reads.Add(1)
	f.waiting.Add(1)
	defer f.waiting.Add(-1)
	<-ctx.Done()
	return cas.Row{}, ctx.Err()
}

// askInVain sends that many acquisitions of new names at once, and returns when they have run out of time.
func askInVain(t *testing.T, s *cas.Store, calls int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 900*time.Millisecond)
	defer cancel()
	for i := range calls {
		go func() { _, _ = s.Acquire(ctx, request(fmt.Sprint(i))) }()
	}
	<-ctx.Done()
	synctest.Wait()
}

// Those that were waiting for their turn used to stay, and went on to read for nobody.
func TestPreviewsEndWithTheirCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const calls = 100
		backend := &frozen{posting: posting{link{server: newServer()}}}
		askInVain(t, open(t, backend), calls)
		backend.reads.Store(0)
		assert.EqualValues(t, calls, backend.waiting.Load(), "only the reads of the workers are left")
		time.Sleep(time.Minute)
		assert.Zero(t, backend.reads.Load())
	})
}
