package proc_test

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestPortOfALinkThatRefusesIsGivenToNobody(t *testing.T) {
	p := redistest.NewProxy(t, "127.0.0.1:1")
	p.Refuse()
	var taken []int
	defer func() {
		for _, port := range taken {
			proc.GivePort(port)
		}
	}()
	seen := map[string]bool{p.Addr(): true}
	for range 2 * proc.BlockSize {
		port, err := proc.TakePort(false)
		require.NoError(t, err)
		taken = append(taken, port)
		require.False(t, seen[proc.Loopback(port)], "%d is given twice", port)
		seen[proc.Loopback(port)] = true
	}
	require.GreaterOrEqual(t, len(proc.Blocks()), 3)
	for _, l := range proc.Blocks() {
		require.False(t, seen[l.Addr().String()])
		require.False(t, proc.Free(l.Addr().(*net.TCPAddr).Port), "another process must not take the block")
	}
}

func TestPortThatWasGivenBackIsTakenLast(t *testing.T) {
	port, err := proc.TakePort(false)
	require.NoError(t, err)
	proc.GivePort(port)
	again, err := proc.TakePort(false)
	require.NoError(t, err)
	defer proc.GivePort(again)
	require.NotEqual(t, port, again)
}
