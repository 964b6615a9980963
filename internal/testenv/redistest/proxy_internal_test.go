//go:build unix

package redistest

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
	p := NewProxy(t, Shared(t).Addr())
	inherited, err := p.listener.(*net.TCPListener).File()
	require.NoError(t, err)
	time.AfterFunc(50*time.Millisecond, func() { _ = inherited.Close() })
	p.Refuse()
	_, err = net.Dial("tcp", p.Addr())
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
}
