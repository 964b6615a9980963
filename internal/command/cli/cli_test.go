package cli_test

import (
	"context"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/command/cli"
)

func TestSignalEndsAnInterruptibleContext(t *testing.T) {
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		ctx, stop := cli.Interruptible(t.Context())
		_, ok := cli.Interrupted(ctx)
		assert.False(t, ok)
		raise(t, s)
		<-ctx.Done()
		code, ok := cli.Interrupted(ctx)
		assert.True(t, ok)
		assert.Equal(t, 128+int(s), code)
		stop()
	}
	ctx, stop := cli.Interruptible(t.Context())
	stop()
	require.ErrorIs(t, ctx.Err(), context.Canceled)
	_, ok := cli.Interrupted(ctx)
	assert.False(t, ok, "stop is no signal")
}
