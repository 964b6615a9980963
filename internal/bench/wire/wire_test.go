package wire_test

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/bench/wire"
)

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestOnlyRoundTripsThatFollowEachOtherAddUp(t *testing.T) {
	server, entrance := listen(t), listen(t)
	go func() {
		for conn, err := server.Accept(); err == nil; conn, err = server.Accept() {
			go func() { _, _ = io.Copy(conn, conn) }()
		}
	}()
	link := &wire.Link{Target: server.Addr().String(), Trip: 200 * time.Millisecond}
	go func() { _ = link.Serve(entrance) }()
	conns := make([]net.Conn, 3)
	for i := range conns {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", entrance.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		conns[i] = conn
	}
	exchange := func(conns ...net.Conn) {
		for _, conn := range conns {
			_, err := conn.Write([]byte("x"))
			require.NoError(t, err)
		}
		for _, conn := range conns {
			_, err := conn.Read(make([]byte, 1))
			require.NoError(t, err)
		}
	}

	exchange(conns...)
	assert.Equal(t, 1, link.RoundTrips(), "concurrent requests count once")
	for _, conn := range conns {
		exchange(conn)
	}
	assert.Equal(t, 1+len(conns), link.RoundTrips(), "a chain may change its connection")
}
