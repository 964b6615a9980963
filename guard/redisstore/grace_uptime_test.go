package redisstore_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestRestartGraceWorksWithoutInfoInScripts(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	p := redistest.NewProxy(t, server.Addr())
	rdb := p.Client(t)
	rdb.AddHook(dialect(`if name == 'INFO' or name == 'LASTSAVE' then return call('SAVE') end`))
	s := newStore(t, rdb, redisstore.RestartGrace())
	_, err := s.Acquire(t.Context(), request("young"))
	require.ErrorContains(t, err, "was restarted")
	assert.Empty(t, server.Keys(""))

	// The server seems to restart between the two readings of the second grant.
	p.Answer(redistest.Match{Command: "INFO", Times: 3}, "+uptime_in_seconds:1000")
	acquire(t, s, request("old"))
	r := request("restarted")
	for range 2 {
		_, err = s.Acquire(t.Context(), r)
		require.ErrorContains(t, err, "was restarted")
	}
}
