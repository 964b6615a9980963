package clientgo_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// mortal loses all that is sent once it is dead.
type mortal struct {
	net.Conn
	dead func() bool
}

func (m *mortal) Write(p []byte) (int, error) {
	if m.dead() {
		return len(p), nil
	}
	return m.Conn.Write(p)
}

// The pings of client-go notice a dead connection only after 45 s.
func TestHolderOutlastsADeadConnectionOfClientGo(t *testing.T) {
	e := newElection(t, 15*time.Second)
	var dials, deadUpTo atomic.Int32
	e.config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		number := dials.Add(1)
		return &mortal{conn, func() bool { return number <= deadUpTo.Load() }}, err
	}
	store, err := newStore(e.config, e.namespace)
	require.NoError(t, err)
	defer store.Close()
	l, err := store.Acquire(t.Context(), guard.Request{Name: "report", Owner: "a", TTL: time.Minute})
	require.NoError(t, err)

	deadUpTo.Store(dials.Load())
	_, err = store.Renew(t.Context(), l)
	require.ErrorContains(t, err, "connection to the API server is dead")
	_, err = store.Renew(t.Context(), l)
	require.NoError(t, err)
}
