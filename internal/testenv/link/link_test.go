package link_test

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

func listen(t *testing.T, network, addr string) net.Listener {
	t.Helper()
	server, err := net.Listen(network, addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = server.Close() })
	return server
}

func dial(t *testing.T, l *link.Link) net.Conn {
	t.Helper()
	client, err := net.Dial("tcp", l.Addr())
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	require.NoError(t, client.SetDeadline(time.Now().Add(time.Minute)))
	return client
}

// roundTrip connects through l, sends text both ways, and returns how long the sending took.
func roundTrip(t *testing.T, l *link.Link, server net.Listener, text string) time.Duration {
	t.Helper()
	client := dial(t, l)
	behind, err := server.Accept()
	require.NoError(t, err)
	defer behind.Close()
	began := time.Now()
	for _, way := range [][2]net.Conn{{client, behind}, {behind, client}} {
		_, err := io.WriteString(way[0], text)
		require.NoError(t, err)
		got := make([]byte, len(text))
		_, err = io.ReadFull(way[1], got)
		require.NoError(t, err)
		require.Equal(t, text, string(got))
	}
	return time.Since(began)
}

// PostgreSQL begins with a zero byte, and waits for the answer.
func TestARawProxyTakesAnyProtocol(t *testing.T) {
	server := listen(t, "tcp", "127.0.0.1:0")
	roundTrip(t, link.Start(t, server.Addr().String()), server, "\x00\x01")
}

func TestALinkLeadsToAUnixSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	server := listen(t, "unix", path)
	roundTrip(t, link.Start(t, "unix://"+path), server, "ping")
}

func TestAProxyMakesARoundTripLongerAndCounts(t *testing.T) {
	const rtt = 20 * time.Millisecond
	server := listen(t, "tcp", "127.0.0.1:0")
	l, err := link.Open(server.Addr().String())
	require.NoError(t, err)
	defer l.Close()
	l.Delay(rtt/2, rtt/2)
	require.GreaterOrEqual(t, roundTrip(t, l, server, "ping"), rtt)
	writes, sent, received := l.Counts()
	require.Equal(t, []int64{1, 4, 4}, []int64{writes, sent, received})
}

func TestAForgottenConnectionIsSilentAndANewOneWorks(t *testing.T) {
	server := listen(t, "tcp", "127.0.0.1:0")
	l := link.Start(t, server.Addr().String())
	client := dial(t, l)
	behind, err := server.Accept()
	require.NoError(t, err)
	defer behind.Close()
	require.Eventually(t, func() bool { _, open := l.Connections(); return open == 1 }, time.Minute, time.Millisecond)
	l.Forget()
	ends := []net.Conn{client, behind}
	for _, end := range ends {
		_, err := io.WriteString(end, "lost")
		require.NoError(t, err)
	}
	roundTrip(t, l, server, "ping")
	for _, end := range ends {
		require.NoError(t, end.SetDeadline(time.Now().Add(20*time.Millisecond)))
		_, err := end.Read(make([]byte, 1))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	}
}

func TestALinkWithNoServerHangsUpAndCounts(t *testing.T) {
	l := link.Start(t, link.NoServer)
	_, err := dial(t, l).Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
	accepted, open := l.Connections()
	require.Equal(t, []int{1, 0}, []int{accepted, open})
}
