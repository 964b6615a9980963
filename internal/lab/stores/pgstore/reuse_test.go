package pgstore_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// hookedConn calls a function before each write.
type hookedConn struct {
	net.Conn
	before func()
}

func (c hookedConn) Write(b []byte) (int, error) {
	c.before()
	return c.Conn.Write(b)
}

// Round trips of more than a second made pgx ping before each statement, and made the store replace
// its connections as dead, which failed the statement in flight.
func TestASlowLinkCostsOneRoundTripPerRequest(t *testing.T) {
	t.Parallel()
	config, err := pgx.ParseConfig(start(t))
	require.NoError(t, err)
	var slow atomic.Bool
	var trips atomic.Int32 // on connections from before the link became slow
	config.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		old := !slow.Load()
		return hookedConn{conn, func() {
			if slow.Load() {
				time.Sleep(1100 * time.Millisecond)
			}
			if old {
				trips.Add(1)
			}
		}}, err
	}
	s := newStore(t, "pgx", stdlib.RegisterConnConfig(config))
	inspect := func() {
		_, _, err := s.Inspect(t.Context(), "x")
		require.NoError(t, err)
	}
	inspect()
	inspect()
	slow.Store(true)
	defer slow.Store(false)
	trips.Store(0)
	for range 5 {
		inspect()
	}
	assert.Less(t, trips.Load(), int32(9), "5 on an idle machine, and 9 or more with pings")
}
