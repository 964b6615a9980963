package cas_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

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
