//go:build cf3c786

package main

import (
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/lab/compat/protocol"
)

// replica offers what the first release had: exclusive locks on Redis.
type replica struct{ plain, fair *guard.Guard }

func open(_, address, label string) (*replica, error) {
	store, err := redisstore.New(redis.NewClient(&redis.Options{Addr: address}))
	if err != nil {
		return nil, err
	}
	return &replica{
		plain: guard.Must(guard.New(store, guard.TTL(ttl), guard.Label(label))),
		fair:  guard.Must(guard.New(store.Fair(), guard.TTL(ttl), guard.Label(label))),
	}, nil
}

func (r *replica) handle(ctx context.Context, c call) (result protocol.Event, err error) {
	locks := r.plain
	if c.Fair {
		locks = r.fair
	}
	switch name := locks.Name(c.Name...); c.Op {
	case protocol.Do:
		err = guard.Do(ctx, name, c.work)
	case protocol.Try:
		err = c.try(ctx, name)
	default:
		err = fmt.Errorf("the first release has no operation %q", c.Op)
	}
	return result, err
}
