package redisstore_test

import (
	"context"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// A Redis that starts with the append-only file turned on ignores the RDB file, so the order of the steps matters.
func TestTheManualsRestoreKeepsACoolDown(t *testing.T) {
	t.Parallel()
	manual, err := os.ReadFile("../../docs/production.md")
	require.NoError(t, err)
	steps := regexp.MustCompile("start Redis with `appendonly (\\w+)`, run `CONFIG SET (\\w+) (\\w+)`").FindStringSubmatch(string(manual))
	require.NotNil(t, steps)

	ctx, dir := t.Context(), t.TempDir()
	remind := func(s *redistest.Server) bool {
		locks, err := guard.New(newStore(t, s.Client(t)))
		require.NoError(t, err)
		ran, err := guard.OncePer(ctx, locks.Name("reminder"), time.Hour, func(context.Context) error { return nil })
		require.NoError(t, err)
		require.NoError(t, locks.Close(ctx))
		return ran
	}
	original := redistest.Start(t, "--dir", dir)
	require.True(t, remind(original))
	require.NoError(t, original.Client(t, redistest.Unhurried).Save(ctx).Err())
	original.Kill()

	restored := redistest.Start(t, "--dir", dir, "--appendonly", steps[1])
	admin := restored.Client(t, redistest.Unhurried)
	require.NoError(t, admin.ConfigSet(ctx, steps[2], steps[3]).Err())
	require.Eventually(t, func() bool {
		info := admin.InfoMap(ctx, "persistence")
		return info.Item("Persistence", "aof_rewrite_in_progress") == "0" && info.Item("Persistence", "aof_rewrite_scheduled") == "0"
	}, time.Minute, 10*time.Millisecond)
	restored.Kill()

	assert.False(t, remind(redistest.Start(t, "--dir", dir, "--appendonly", "yes")), "the reminder was sent again")
}
