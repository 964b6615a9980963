package timing_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// A thousand locks among a million other keys.
func TestAListHoldsUpNobody(t *testing.T) {
	rdb := redistest.Start(t).Client(t)
	ctx := t.Context()
	const fill = `for i = 1, 20000 do redis.call('SET', 'session:' .. ARGV[1] .. ':' .. i, 'x') end return 1`
	for i := range 50 {
		require.NoError(t, rdb.Eval(ctx, fill, nil, i).Err())
	}
	s, err := redisstore.New(rdb)
	require.NoError(t, err)
	for i := range 1000 {
		_, err := s.Acquire(ctx, guard.Request{Name: fmt.Sprint("order/", i), Owner: fmt.Sprintf("%022d", i), TTL: time.Minute})
		require.NoError(t, err)
	}
	require.NoError(t, rdb.ConfigSet(ctx, "slowlog-log-slower-than", "5000").Err()) // µs
	slow := map[string]int{}                                                        // commands; a pause of the machine meets others each time
	const times = 3
	for range times {
		require.NoError(t, rdb.Do(ctx, "SLOWLOG", "RESET").Err())
		found := map[string]bool{}
		start := time.Now()
		require.NoError(t, s.List(ctx, func(h guard.State) bool { found[h.Name] = true; return true }))
		t.Logf("%v among %d keys", took(start), rdb.DBSize(ctx).Val())
		assert.Less(t, took(start), 10*time.Second)
		assert.Len(t, found, 1000)
		entries, err := rdb.SlowLogGet(ctx, 1000).Result()
		require.NoError(t, err)
		for _, e := range entries {
			slow[fmt.Sprint(e.Args)]++
		}
	}
	for command, n := range slow {
		assert.Less(t, n, times, command)
	}
}
