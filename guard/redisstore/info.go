package redisstore

import (
	"context"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/storekit"
	"github.com/holdfast-go/holdfast/guard/redisstore/internal/lane"
)

// await returns the result of f, or an error when ctx ends or 10 s have passed.
func await[T any](ctx context.Context, f func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, storekit.CallLimit, lane.ErrUnanswered)
	defer cancel()
	return lane.Await(ctx, f)
}

// serverInfo returns the given sections of INFO, or the default ones, from the node that has a name.
func (e *engine) serverInfo(ctx context.Context, name string, sections ...string) (string, error) {
	return await(ctx, func(ctx context.Context) (info string, err error) {
		node := e.rdb
		if cluster, is := node.(*redis.ClusterClient); is {
			if node, err = cluster.MasterForKey(ctx, "{"+name+"}"); err != nil {
				return "", err
			}
		}
		return e.info(ctx, node, sections...)
	})
}

// info returns the given sections of INFO from one server, or the default ones.
func (e *engine) info(ctx context.Context, server redis.UniversalClient, sections ...string) (string, error) {
	return lane.Read(ctx, e.lanes, server, func(ctx context.Context) (string, error) {
		return lane.Send(ctx, server, func(c redis.Cmdable) *redis.StringCmd { return c.Info(ctx, sections...) }).Result()
	})
}

// field finds a line of INFO.
func field(info, name string) string {
	for line := range strings.Lines(info) {
		if v, ok := strings.CutPrefix(line, name+":"); ok {
			return strings.TrimSpace(v)
		}
	}
	return ""
}

// older compares versions by major and minor.
func older(version, than string) bool {
	var a, b [2]int
	_, _ = fmt.Sscanf(version, "%d.%d", &a[0], &a[1])
	_, _ = fmt.Sscanf(than, "%d.%d", &b[0], &b[1])
	return a[0] < b[0] || (a[0] == b[0] && a[1] < b[1])
}
