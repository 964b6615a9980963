//go:build unix

package run_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestConnectingDoesNotUseUpTheWait(t *testing.T) {
	t.Parallel()
	link := redistest.NewProxy(t, redistest.Shared(t).Addr())
	handshake := link.HoldReply(redistest.Match{Command: "HELLO"})
	p := clitest.Begin(t, "--store", link.Addr(), "-n", redistest.Unique(t), "--", "true")
	handshake.Wait(t, 1)
	defer time.AfterFunc(1200*time.Millisecond, handshake.End).Stop() // The request for the lock has 1 s.
	assert.Equal(t, cli.OK, p.End(), p.Err.String())
}

func TestAdviceNamesTheCommandsOwnSetting(t *testing.T) {
	t.Parallel()
	p := clitest.Begin(t, "--store", redistest.Shared(t).Addr()+"?max_ttl=5s", "x", "--", "true")
	assert.Equal(t, cli.Usage, p.End())
	assert.Contains(t, p.Err.String(), "?max_ttl=")
}
