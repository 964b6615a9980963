package link_test

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/link"
)

// A frozen server reads nothing, and neither does this one.
func TestStallReturnsWhileTheServerReadsNothing(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer server.Close()
	l := link.Start(t, server.Addr().String())
	client, err := net.Dial("tcp", l.Addr())
	require.NoError(t, err)
	defer client.Close()
	sent := make([]byte, 32<<20) // That is more than the sockets' buffers hold.
	rand.Read(sent)
	_, err = client.Write(sent)
	require.NoError(t, err)

	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 5 { // No event says that the buffers are full, but they soon are.
			time.Sleep(50 * time.Millisecond)
			l.Stall()
			l.Pass()
		}
	}()
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatal("Stall waits for a write that cannot end")
	}

	thawed, err := server.Accept()
	require.NoError(t, err)
	defer thawed.Close()
	require.NoError(t, client.Close())
	got, err := io.ReadAll(thawed)
	require.NoError(t, err)
	require.True(t, bytes.Equal(sent, got), "the bytes have changed")
}
