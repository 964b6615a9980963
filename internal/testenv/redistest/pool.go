package redistest

import (
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
)

// FillPools leaves n idle connections in the pool of rdb, which must have room for them. If the client has
// a second pool for pipelines, it opens up to n connections there too.
func FillPools(t testing.TB, rdb *redis.Client, n int) {
	t.Helper()
	if rdb.PoolStats().PipelineStats != nil {
		var pipelines sync.WaitGroup
		for range n {
			pipelines.Go(func() {
				p := rdb.Pipeline()
				p.Do(t.Context(), "wait", 100, 200) // It keeps the connection busy for 200 ms.
				_, _ = p.Exec(t.Context())          // A refusal has opened a connection too.
			})
		}
		pipelines.Wait()
	}
	for range n {
		conn := rdb.Conn()
		defer conn.Close()
		if err := conn.Ping(t.Context()).Err(); err != nil {
			t.Error(err)
		}
	}
}
