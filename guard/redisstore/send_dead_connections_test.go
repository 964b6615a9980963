package redisstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// neverTimesOut leaves it to the store to get past a dead connection. The pool has room for all abandoned reads.
func neverTimesOut(o *redis.Options) { o.ReadTimeout, o.PoolSize = time.Hour, 100 }

func TestEveryRequestOutlivesDeadConnections(t *testing.T) {
	t.Parallel()
	for name, option := range map[string]func(*redis.Options){
		"RESP3": func(*redis.Options) {},
		"RESP2": func(o *redis.Options) { o.Protocol = 2 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			p := redistest.NewProxy(t, s.Addr())
			rdb := p.Client(t, neverTimesOut, option)
			store := newStore(t, rdb)
			dropped := func() context.Context {
				redistest.FillPools(t, rdb, 8)
				p.Forget()
				return t.Context()
			}
			r := request("x")
			r.TTL = time.Hour

			l, err := store.Acquire(dropped(), r)
			require.NoError(t, err)
			l, err = store.Renew(dropped(), l)
			require.NoError(t, err)
			_, err = store.Save(dropped(), l, guard.Saved{Version: guard.Version{Token: l.Token, Count: 1}, Value: "v", Keep: time.Hour})
			require.NoError(t, err)
			saved, err := store.Load(dropped(), l)
			require.NoError(t, err)
			assert.Equal(t, "v", saved.Value)
			var listed []string
			require.NoError(t, store.List(dropped(), func(s guard.State) bool { listed = append(listed, s.Name); return true }))
			assert.Equal(t, []string{"x"}, listed)
			require.NoError(t, store.Release(dropped(), l))
			nothingLeft(t, s, "x")
		})
	}
}

func TestABatchOutlivesTheDeadConnectionsOfThePipelinePool(t *testing.T) {
	t.Parallel()
	p := redistest.NewProxy(t, redistest.Start(t).Addr())
	rdb := p.Client(t, neverTimesOut)
	require.NotNil(t, rdb.PoolStats().PipelineStats)
	redistest.FillPools(t, rdb, 8)
	p.Forget()
	// With Replicas, even a single request is a pipeline.
	p.Answer(redistest.Match{Command: "WAIT", Times: -1}, ":1")
	acquire(t, newStore(t, rdb, redisstore.Replicas(1)), request("x"))
}

// A managed server allows INFO only outside of scripts, so that is the first command of a grant.
func TestReadingTheUptimeOutlivesDeadConnections(t *testing.T) {
	t.Parallel()
	p := redistest.NewProxy(t, redistest.Start(t).Addr())
	p.Answer(redistest.Match{Command: "INFO", Times: -1}, "+uptime_in_seconds:1000")
	rdb := p.Client(t, neverTimesOut)
	rdb.AddHook(dialect(`if name == 'INFO' or name == 'LASTSAVE' then return call('SAVE') end`))
	store := newStore(t, rdb, redisstore.RestartGrace())
	acquire(t, store, request("before"))
	redistest.FillPools(t, rdb, 8)
	p.Forget()
	acquire(t, store, request("after"))
}

// The connection was not dead but slow, so the first request arrives after the release of its copy's lease.
func TestAnOvertakenRequestThatArrivesLateTakesNoLock(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t)
	load(t, s.Client(t))
	p := redistest.NewProxy(t, s.Addr())
	store := newStore(t, p.Client(t, neverTimesOut))
	late := p.HoldRequest(call(t, "acquire"))
	require.NoError(t, store.Release(t.Context(), acquire(t, store, request("x"))))
	arrive(t, s, late)
	nothingLeft(t, s, "x")
}
