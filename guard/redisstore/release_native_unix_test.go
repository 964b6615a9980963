//go:build unix

package redisstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// The release that asks for the native command fails too, which says nothing about the server.
func TestTheNativeReleaseIsBackAfterAShortOutage(t *testing.T) {
	t.Parallel()
	s := redistest.CurrentRedis.Start(t)
	p := redistest.NewProxy(t, s.Addr())
	g := newGuard(t, p.Client(t, redistest.Unhurried))
	warmUp(t, g)
	require.Positive(t, s.CommandStats()["delex"])
	require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error {
		f := p.Answer(redistest.Match{Command: "DELEX EVALSHA EVAL", Times: -1}, "-LOADING Redis is loading the dataset in memory")
		time.AfterFunc(50*time.Millisecond, f.End)
		return nil
	}))
	s.ResetStats()
	warmUp(t, g)
	assert.Positive(t, s.CommandStats()["delex"])
}
