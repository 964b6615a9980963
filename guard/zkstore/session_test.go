package zkstore_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/zkstore"
	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// slowHosts looks its server up for each attempt, as providers for changing addresses do.
type slowHosts struct{ address string }

func (slowHosts) Init([]string) error { return nil }
func (slowHosts) Connected()          {}
func (slowHosts) Len() int            { return 1 }

func (h slowHosts) Next() (server string, retryStart bool) {
	time.Sleep(time.Second)
	return h.address, false
}

func TestASlowLookupIsNoClosedConnection(t *testing.T) {
	root := newRoot(t, connect(t, sharedServer(t)), open)
	conn, _, err := zk.Connect([]string{sharedServer(t)}, 30*time.Second, quiet, zk.WithHostProvider(slowHosts{sharedServer(t)}))
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	_, err = newStore(t, conn, root, open).Acquire(t.Context(), request("report", time.Minute))
	assert.NoError(t, err)
}

func TestCallersShareTheProbesOfAnOutage(t *testing.T) {
	conn, wire := connect(t, sharedServer(t)), link.Start(t, sharedServer(t))
	root := newRoot(t, conn, open)
	wire.Stall()
	defer wire.Pass()
	locks := newGuard(t, newStore(t, connect(t, wire.Addr()), root, open))
	var callers sync.WaitGroup
	for i := range 200 {
		callers.Go(func() {
			assert.ErrorIs(t, guard.Do(t.Context(), locks.Name(fmt.Sprint(i)).Wait(time.Second), nothing), guard.ErrUnavailable)
		})
	}
	callers.Wait()
	accepted, _ := wire.Connections()
	assert.Less(t, accepted, 60)
}

func TestLimitHandshakeLeavesASilentServerOfTLS(t *testing.T) {
	wire := link.Start(t, sharedServer(t))
	wire.Stall()
	dial := func(network, address string, timeout time.Duration) (net.Conn, error) {
		conn, err := net.DialTimeout(network, address, timeout)
		if err != nil {
			return nil, err
		}
		return tls.Client(conn, &tls.Config{ServerName: "zookeeper"}), nil
	}
	conn, _, err := zk.Connect([]string{wire.Addr()}, 3*time.Second, quiet, zk.WithDialer(zkstore.LimitHandshake(dial)))
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	assert.Eventually(t, func() bool { accepted, _ := wire.Connections(); return accepted > 1 }, time.Minute, 10*time.Millisecond)
}
