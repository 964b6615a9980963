package guard_test

import (
	"bytes"
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func TestShutdownMentionsNoLockForWorkThatHasNone(t *testing.T) {
	bubble(t, func(t *testing.T) {
		g := newGuard(t, memstore.New())
		ctx, done, err := g.Track(t.Context())
		require.NoError(t, err)
		defer done()
		require.EqualError(t, shutdownWithin(t, g, time.Second),
			`guard: shutdown: context deadline exceeded: cancelled the work under ["{tracked work}"]; ["{tracked work}"] have not returned`)
		require.ErrorIs(t, context.Cause(ctx), guard.ErrLost)
		require.EqualError(t, context.Cause(ctx), "guard: a shutdown ran out of time and cancelled the work")
	})
}

func TestWorkThatShutdownCancelsIsNotLoggedAsALostLock(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var out bytes.Buffer
		g := newGuard(t, memstore.New(), guard.Observe(guard.Log(slog.New(slog.NewTextHandler(&out, nil)))))
		working := started(func() error { return guard.Do(t.Context(), g.Name("a"), untilDone) })
		require.Error(t, shutdownWithin(t, g, time.Second))
		require.ErrorContains(t, <-working, `cancelled the work under "a" with token`)
		assert.Contains(t, out.String(), `level=WARN msg="work cancelled by shutdown" lock=a`)
		assert.NotRegexp(t, "lost|lease", out.String())
	})
}
