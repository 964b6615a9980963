package lane

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/internal/timers"
)

var errOvertaken = errors.New("redisstore: a later request was answered first")

// Read returns the result of read, and calls it again if its connection turns out to be dead. It is
// for commands that change nothing and cannot be part of a batch, such as INFO and SCAN. read sends
// them to server, which is the client of the lanes or, on a Cluster, that of one node.
func Read[T any](ctx context.Context, lanes *Lanes, server redis.UniversalClient, read func(context.Context) (T, error)) (T, error) {
	l := lanes.single
	if !l.canCheck() {
		return read(ctx)
	}
	if server != lanes.rdb {
		l = lanes.at(server.(*redis.Client).Options().Addr)
	}
	for range maxOvertaken {
		value, err := readUntilOvertaken(ctx, l, server, read)
		if !errors.Is(err, errOvertaken) {
			return value, err
		}
	}
	return read(ctx)
}

func readUntilOvertaken[T any](ctx context.Context, l *lane, server redis.UniversalClient, read func(context.Context) (T, error)) (T, error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	l.mu.Lock()
	sent, trip := time.Now(), l.link.shortest
	l.mu.Unlock()
	watch := timers.AfterFunc(l.silence(trip), func() {
		if l.overtake(ctx, server, sent) {
			giveUp(errOvertaken)
		}
	})
	defer watch.Stop()
	return Await(ctx, read)
}

// Await returns the result of call, or the cause of ctx when that ends. go-redis does not give up a
// read when its context ends.
func Await[T any](ctx context.Context, call func(context.Context) (T, error)) (T, error) {
	var value, zero T
	err := storekit.Await(ctx, func() (err error) {
		value, err = call(ctx)
		return err
	})
	if err != nil {
		return zero, cmp.Or(context.Cause(ctx), err)
	}
	return value, nil
}
