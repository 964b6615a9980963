package demo

import (
	"context"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/fence/redisfence"
)

var (
	readUnits  = redisfence.NewScript(`return redis.call('HGET', KEYS[1], 'units')`)
	writeUnits = redisfence.NewScript(`return redis.call('HSET', KEYS[1], 'units', ARGV[1])`)
)

// keepFor is how long the demo's stock survives a demo that was killed.
const keepFor = 10 * time.Minute

// remote is a shelf in Redis, one hash for each product, which has the marks too.
type remote struct {
	rdb    redis.UniversalClient
	prefix string
	fenced bool
}

func (r *remote) key(sku string) string { return r.prefix + "stock:{" + sku + "}" }

func (r *remote) read(ctx context.Context, sku string) (int, error) {
	if r.fenced {
		return readUnits.Run(ctx, r.rdb, r.key(sku), []string{r.key(sku)}).Int()
	}
	return r.rdb.HGet(ctx, r.key(sku), "units").Int()
}

func (r *remote) write(ctx context.Context, sku string, units int) error {
	if r.fenced {
		return writeUnits.Run(ctx, r.rdb, r.key(sku), []string{r.key(sku)}, units).Err()
	}
	return r.rdb.HSet(ctx, r.key(sku), "units", units).Err()
}

// fill puts the stock on the shelf, without a mark of earlier tokens.
func (r *remote) fill(ctx context.Context, units map[string]int) error {
	_, err := r.rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
		for sku, n := range units {
			p.Del(ctx, r.key(sku))
			p.HSet(ctx, r.key(sku), "units", n)
			p.PExpire(ctx, r.key(sku), keepFor)
		}
		return nil
	})
	return err
}

// all reads the whole stock.
func (r *remote) all(ctx context.Context, products []product) (map[string]int, error) {
	units := map[string]int{}
	for _, p := range products {
		n, err := r.rdb.HGet(ctx, r.key(p.sku), "units").Int()
		if err != nil {
			return nil, err
		}
		units[p.sku] = n
	}
	return units, nil
}

// clean removes every key under the prefix: stock, leases, marks, tombstones.
func (r *remote) clean(ctx context.Context) error {
	var mu sync.Mutex
	var keys []string
	scan := func(ctx context.Context, c redis.Cmdable) error {
		i := c.Scan(ctx, 0, r.prefix+"*", 1000).Iterator()
		for key := range i.Vals(ctx) {
			mu.Lock()
			keys = append(keys, key)
			mu.Unlock()
		}
		return i.Err()
	}
	var err error
	if cluster, ok := r.rdb.(*redis.ClusterClient); ok {
		err = cluster.ForEachMaster(ctx, func(ctx context.Context, c *redis.Client) error { return scan(ctx, c) })
	} else {
		err = scan(ctx, r.rdb)
	}
	if err != nil || len(keys) == 0 {
		return err
	}
	_, err = r.rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
		for _, k := range keys {
			p.Unlink(ctx, k)
		}
		return nil
	})
	return err
}
