package stores

import (
	"context"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// WarnOfEviction warns once if a Redis of the store may evict keys. Unlike Diagnose it only reads.
// It skips a server that denies INFO or takes more than two seconds, because a job is waiting.
func (s *Store) WarnOfEviction() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	var once sync.Once
	check := func(ctx context.Context, c *redis.Client) error {
		info := c.InfoMap(ctx, "memory")
		if policy := info.Item("Memory", "maxmemory_policy"); policy != "" && policy != "noeviction" {
			once.Do(func() {
				cli.Warn(`maxmemory-policy is %s, so Redis may forget a run and the job may run twice; use noeviction (see "%s")`,
					cli.Plain(policy), advice.OnStore("holdfast check"))
			})
		}
		return info.Err()
	}
	var all sync.WaitGroup
	for _, client := range s.Redis {
		all.Go(func() {
			switch c := client(ctx).(type) {
			case *redis.ClusterClient:
				_ = c.ForEachMaster(ctx, check)
			case *redis.Client:
				_ = check(ctx, c)
			}
		})
	}
	all.Wait()
}
