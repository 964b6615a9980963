//go:build unix

package link

import (
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A forked child has such a copy until it executes its program.
func TestRefuseWaitsForCopiesOfTheListener(t *testing.T) {
	t.Parallel()
	l := Start(t, NoServer)
	inherited, err := l.listener.(*net.TCPListener).File()
	require.NoError(t, err)
	time.AfterFunc(50*time.Millisecond, func() { _ = inherited.Close() })
	l.Refuse()
	_, err = net.Dial("tcp", l.Addr())
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
}
