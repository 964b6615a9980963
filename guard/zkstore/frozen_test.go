//go:build unix

package zkstore_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

const holderEnv = "HOLDFAST_ZKSTORE_HOLDER"

// holdUntilLost is the child process. It reports its token, whether it was told of the loss, and its next token.
func holdUntilLost(t *testing.T, address, root string) {
	conn, out := connectFor(t, 4*time.Second, address), json.NewEncoder(os.Stdout)
	_, err := conn.Create(root+"/session", nil, zk.FlagEphemeral, open)
	require.NoError(t, err)
	name := newGuard(t, newStore(t, conn, root, open), guard.TTL(6*time.Second)).Name("report")
	err = guard.Do(t.Context(), name, func(ctx context.Context) error {
		require.NoError(t, out.Encode(fence.From(ctx)))
		<-ctx.Done()
		return context.Cause(ctx)
	})
	require.NoError(t, out.Encode(errors.Is(err, guard.ErrLost)))
	require.NoError(t, guard.Do(t.Context(), name.Wait(time.Minute), func(ctx context.Context) error { return out.Encode(fence.From(ctx)) }))
}

func TestAProcessFrozenBeyondItsSessionLosesItsLockAndGoesOn(t *testing.T) {
	if address, root, ok := strings.Cut(os.Getenv(holderEnv), " "); ok {
		holdUntilLost(t, address, root)
		return
	}
	conn := connect(t, sharedServer(t))
	root := newRoot(t, conn, open)
	child := proc.Rerun(t, t.Name(), holderEnv+"="+sharedServer(t)+" "+root)
	var first, third fence.Token
	require.NoError(t, child.Receive(&first))
	require.NoError(t, child.Freeze())
	if alive, _, expired, err := conn.ExistsW(root + "/session"); assert.NoError(t, err) && alive {
		<-expired
	}
	name := newGuard(t, newStore(t, conn, root, open)).Name("report").Wait(time.Minute)
	second, err := guard.Value(t.Context(), name, func(ctx context.Context) (fence.Token, error) {
		require.NoError(t, child.Thaw())
		var lost bool
		require.NoError(t, child.Receive(&lost))
		assert.True(t, lost)
		return fence.From(ctx), nil
	})
	require.NoError(t, err)
	require.NoError(t, child.Receive(&third))
	assert.Greater(t, second, first)
	assert.Greater(t, third, second)
}
