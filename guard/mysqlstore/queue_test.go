package mysqlstore_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/guard/mysqlstore"
)

// The callers ask again after each error, as renewals do. Together they need all of the pool's connections.
func TestAfterASilenceThePoolIsFullAgainWithinTwoLoginsOfASpareDial(t *testing.T) {
	const callers, login = 60, 400 * time.Millisecond
	for silence := 500 * time.Millisecond; silence < 30*time.Second; silence += 830 * time.Millisecond {
		behindGateway(t, func(t *testing.T, g *gateway, s *mysqlstore.Store) {
			listAtOnce(t, s, 16)
			g.dropped.Store(16)
			g.login.Store(int64(time.Hour))
			ctx, stop := context.WithCancel(t.Context())
			var all sync.WaitGroup
			defer all.Wait()
			defer stop()
			for i := range callers {
				all.Go(func() {
					time.Sleep(time.Duration(i) * 7 * time.Millisecond)
					for ctx.Err() == nil {
						_ = list(ctx, s)
					}
				})
			}
			time.Sleep(silence)
			g.login.Store(int64(login))
			// Until the dead connections have timed out, 14 others have room beside them.
			time.Sleep(max(time.Second-silence, 0) + 3*time.Second + 2*login + 100*time.Millisecond)
			assert.GreaterOrEqual(t, g.dialed.Load()-16, int32(14), "after a silence of %v", silence)
			assert.LessOrEqual(t, g.atOnce.Load(), int32(32), "after a silence of %v", silence)
		})
	}
}
