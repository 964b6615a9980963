package redisstore_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// namespace is a hook that puts the name of an application before the keys of scripts.
type namespace struct{}

func (namespace) DialHook(next redis.DialHook) redis.DialHook { return next }

func (namespace) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if args := cmd.Args(); cmd.Name() == "eval" || cmd.Name() == "evalsha" {
			for i := 3; i < 3+args[2].(int); i++ {
				args[i] = fmt.Sprint("app:", args[i])
			}
		}
		return next(ctx, cmd)
	}
}

func (namespace) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// Requests are used again, by all stores of the process.
func TestAHookThatChangesKeysChangesThoseOfItsRequestOnly(t *testing.T) {
	t.Parallel()
	hooked, plain := redistest.Start(t), redistest.Start(t)
	load(t, hooked.Client(t, redistest.Unhurried))
	load(t, plain.Client(t, redistest.Unhurried))
	rdb := hooked.Client(t, redistest.Unhurried)
	rdb.AddHook(namespace{})
	a, b := newGuard(t, rdb), newGuard(t, plain.Client(t, redistest.Unhurried))
	for range 20 {
		require.NoError(t, guard.Do(t.Context(), a.Name("other"), nothing))
		require.NoError(t, guard.Do(t.Context(), a.Name("x"), func(context.Context) error {
			assert.Contains(t, hooked.Keys(""), "app:"+leaseKey("x"))
			return nil
		}))
		require.NoError(t, guard.Do(t.Context(), b.Name("x"), func(context.Context) error {
			assert.Contains(t, plain.Keys(""), leaseKey("x"))
			return nil
		}))
	}
}

// The program learns the new password a moment later than the server.
func TestAReleaseOutlivesAChangeOfThePassword(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string][]guard.Option{"waited for": {guard.TTL(time.Hour)}, "behind the call": {guard.TTL(time.Hour), guard.ReleaseWithin(0)}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := redistest.Start(t)
			admin := s.Client(t)
			set := func(secret string) {
				require.NoError(t, admin.Do(t.Context(), "ACL", "SETUSER", "app", "on", "resetpass", ">"+secret, "~*", "&*", "+@all").Err())
			}
			set("old")
			var known atomic.Value
			known.Store("old")
			rdb := s.Client(t, func(o *redis.Options) {
				o.CredentialsProvider = func() (string, string) { return "app", known.Load().(string) }
			})
			g := newGuard(t, rdb, opts...)
			require.NoError(t, guard.Do(t.Context(), g.Name("x"), func(context.Context) error {
				set("new")
				time.AfterFunc(100*time.Millisecond, func() { known.Store("new") })
				return admin.Do(t.Context(), "CLIENT", "KILL", "USER", "app").Err()
			}))
			eventually(t, "free", func() bool { return value(t, admin, leaseKey("x")) == "" })
		})
	}
}

// While a Cluster's slot moves, a script that names two keys gets them only if both exist.
func TestTheMarkOfALongHoldDoesNotExpire(t *testing.T) {
	t.Parallel()
	rdb := redistest.Shared(t).Client(t)
	name := redistest.Unique(t)
	require.NoError(t, guard.Do(t.Context(), newGuard(t, rdb, guard.TTL(time.Second)).Name(name), func(context.Context) error {
		require.NoError(t, rdb.PExpire(t.Context(), fenceKey(name), 5*time.Second).Err()) // it was granted 55 s ago
		eventually(t, "the mark lives on", func() bool { return pttl(t, rdb, fenceKey(name)) > 50*time.Second })
		return nil
	}))
}
